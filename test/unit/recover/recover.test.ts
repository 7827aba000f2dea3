/** `baton bootstrap` is done once; `baton recover --force`: replicas that are to go on together must come to one epoch. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { FileLogStore } from '../../../src/adapters/log-file/log-file.ts';
import { logDirectory } from '../../../src/bin/processes/data-directory.ts';
import { bootstrap, recover } from '../../../src/bin/processes/offline.ts';
import type { StoreIdentity } from '../../../src/ports/log-store.ts';

const SECRET = 'a-secret-of-some-length';
const members = [1, 2, 3].map((n) => ({ id: `r${n}`, grpc: `10.0.0.${n}:7100`, http: `10.0.0.${n}:7101` }));

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'baton-recover-'));
  for (const { id } of members) {
    mkdirSync(join(directory, id));
    const file = {
      cluster: 'prod',
      replica: id,
      dataDir: 'data',
      members,
      nats: { servers: ['nats://127.0.0.1:4222'], user: 'u', password: SECRET },
      grpc: { host: '127.0.0.1', port: 7100 },
      http: { host: '127.0.0.1', port: 7101 },
      tokens: { replica: SECRET, worker: SECRET },
    };
    writeFileSync(configOf(id), JSON.stringify(file), { mode: 0o600 });
  }
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const configOf = (id: string): string => join(directory, id, 'config.json');
const dataOf = (id: string): string => join(directory, id, 'data');

/** What its directory says of itself. */
async function identityOf(id: string): Promise<StoreIdentity> {
  const store = new FileLogStore(logDirectory(dataOf(id)));
  const opened = await store.open();
  if (opened.kind !== 'ready') throw new Error(opened.kind);
  await store.close();
  return opened.identity;
}

it('gives a higher epoch each time, and its own name to a copy: the one that is behind comes to the same', async () => {
  await bootstrap(configOf('r1'), 'r1');
  expect(await recover(configOf('r1'))).toMatch(
    /r1 is a voter again in epoch 2; .* until each reports epoch 2$/,
  );
  cpSync(dataOf('r1'), dataOf('r2'), { recursive: true });
  expect(await recover(configOf('r2'))).toMatch(/r2 is a voter again in epoch 3; /);
  expect(await recover(configOf('r1'))).toMatch(/r1 is a voter again in epoch 3; /);
  for (const id of ['r1', 'r2'])
    expect(await identityOf(id)).toMatchObject({ replica: id, epoch: 3, voter: true });
});

it('a bootstrap that was interrupted says how to begin again; one that was not is not repeated', async () => {
  await bootstrap(configOf('r1'), 'r1');
  await expect(bootstrap(configOf('r1'), 'r1')).rejects.toMatchObject({
    code: 'already-exists',
    message: expect.stringMatching(/already contains a replica$/),
  });
  // Written last.
  rmSync(join(logDirectory(dataOf('r1')), 'identity'));
  await expect(bootstrap(configOf('r1'), 'r1')).rejects.toMatchObject({
    code: 'already-exists',
    message: expect.stringMatching(/contains incomplete replica data \(damaged: identity\)$/),
    hint: expect.stringMatching(/interrupted bootstrap, delete the directory and bootstrap again/),
  });
});
