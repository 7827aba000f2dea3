/**
 * `baton bootstrap` is done once; `baton recover --force`: replicas that are to go on together must come to
 * one epoch.
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { FileLogStore } from '../../../src/adapters/log-file/log-file.ts';
import { logDirectory } from '../../../src/bin/processes/data-directory.ts';
import { bootstrap, recover } from '../../../src/bin/processes/offline.ts';
import { ROOT } from '../../../src/core/model/cluster/token.ts';
import { clusterId, digest, replicaId } from '../../../src/lib/ids.ts';
import type { StoreIdentity } from '../../../src/ports/log-store.ts';
import { encodeMetadataCommand } from '../../../src/wire/metadata-codec.ts';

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

const NO_OP = new Uint8Array();
const tokenCommand = (name: string): Uint8Array =>
  encodeMetadataCommand({
    kind: 'create-token',
    requestId: { base: 0, nonce: name },
    token: { ...ROOT, name, hash: digest('a'.repeat(64)) },
  });

/** Creates a store with these entries, which are not known to be committed. */
async function fill(
  id: string,
  log: readonly Uint8Array[],
  identity: Partial<StoreIdentity> = {},
): Promise<void> {
  const store = new FileLogStore(logDirectory(dataOf(id)));
  const names = { cluster: clusterId('prod'), replica: replicaId(id) };
  await store.create({ ...names, epoch: 1, incarnationMs: 0, voter: true, votesAboveTerm: 0, ...identity });
  const entries = log.map((data, i) => ({ index: i + 1, term: 1, data }));
  await store.save({ hardState: { term: 1, vote: '', commit: 0 }, entries, snapshot: undefined });
  await store.close();
}

it.each<[string, Uint8Array[], Partial<StoreIdentity>, RegExp]>([
  ['of a replica that started empty', [], { voter: false }, /no data .*while it was empty/],
  ['that was only bootstrapped', [], {}, /no data .*new cluster/],
  ['of a cluster that has only elected leaders', [NO_OP, NO_OP], {}, /no data .*new cluster/],
  ['of another cluster', [tokenCommand('a')], { cluster: clusterId('test') }, /belongs to cluster test/],
  ['with an unknown command', [Uint8Array.of(0xf8, 0x7f, 1)], {}, /cannot be read by this version/],
])('refuses a directory %s, and keeps its identity', async (_, log, identity, message) => {
  await fill('r1', log, identity);
  const before = await identityOf('r1');
  for (const isAlone of [false, true])
    await expect(recover(configOf('r1'), isAlone)).rejects.toThrow(message);
  expect(await identityOf('r1')).toEqual(before);
});

it.each([
  ['names a log that was set aside as damaged', [tokenCommand('a')], /damaged, and is in .*damaged-1/],
  ['takes an interrupted creation for no damage', [], /while it was empty/],
])('%s', async (_, log, message) => {
  await fill('r1', log);
  rmSync(join(logDirectory(dataOf('r1')), 'identity'));
  await fill('r1', [], { voter: false });
  await expect(recover(configOf('r1'))).rejects.toThrow(message);
});

it('prints and stores equal values only for equal copies', async () => {
  const recovered = async (id: string, name: string): Promise<{ line: unknown; origin: unknown }> => {
    await fill(id, [NO_OP, tokenCommand(name)]);
    return { line: (await recover(configOf(id))).split('\n')[1], origin: (await identityOf(id)).origin };
  };
  const first = await recovered('r1', 'a');
  expect(first.line).toMatch(/^epoch 2, last index 2 of term 1, 0 functions, state [\da-f]{32}$/);
  expect(await recovered('r2', 'a')).toEqual(first);
  const other = await recovered('r3', 'b');
  expect(other.line).not.toBe(first.line);
  expect(other.origin).not.toBe(first.origin);
});

it('gives a higher epoch each time, and its own name to a copy: the one that is behind comes to the same', async () => {
  await fill('r1', [tokenCommand('a')]);
  expect(await recover(configOf('r1'))).toMatch(
    /r1 is a voter again in epoch 2; .* a majority of r1, r2, r3 /,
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
