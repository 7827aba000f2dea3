/**
 * The replica's log is replaced while the worker and the data plane keep their state
 * (docs/internals/adr/0030-replaced-history.md).
 */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Obstacle } from '../../src/lib/waiting.ts';
import { baton, http, TestCluster, until, VERSIONED } from './harness.ts';

const NAMES = ['alpha', 'beta', 'gamma', 'delta', 'epsilon'];

let cluster: TestCluster;
let isCalling: boolean;
let calling: Promise<void>;
let faults: string[];

const path = (...parts: string[]): string => join(cluster.dir, ...parts);
const config = (): string[] => ['--config', path('r1', 'config.json')];

async function deploy(name: string, version = 1): Promise<void> {
  // A replica listens before it has read its log.
  const { digest: artifact, entry } = await until('an upload', () =>
    cluster.upload(VERSIONED).catch((error: unknown) => new Obstacle(String(error))),
  );
  const document = { artifact, entry, min: 1, env: { VERSION: `${name} ${version}` } };
  // The leader may be stepping down to skip a term.
  await until(`a deployment of ${name}`, async () => (await cluster.put(name, document)).status === 200);
}

/** The version that answered, or the status of an error. */
async function call(name: string): Promise<string> {
  const url = `${cluster.view.dataPlanes[0]?.url}/function/${name}`;
  const { status, body } = await http(url, { timeoutMs: 15_000 });
  return status === 200 ? (JSON.parse(body) as { version: string }).version : String(status);
}

async function keepCalling(): Promise<void> {
  for (let i = 0; ; i++) {
    if (!isCalling) return;
    const name = NAMES[i % NAMES.length] ?? '';
    const answer = await call(name).catch(String);
    if (!/^\d+$|ECONN|socket hang up/.test(answer) && !answer.startsWith(name))
      faults.push(`${name}: ${answer}`);
  }
}

async function replaceLog(replace: () => unknown): Promise<void> {
  await cluster.json('stop', 'r1');
  rmSync(path('r1', 'data'), { recursive: true });
  await replace();
  await cluster.start('r1');
}

const bootstrap = (): Promise<unknown> => baton('bootstrap', '--replica', 'r1', ...config());
const putBack = (): void => cpSync(path('copy'), path('r1', 'data'), { recursive: true });

async function recover(): Promise<void> {
  putBack();
  expect((await baton('recover', '--force', ...config())).stdout).toContain('epoch 2');
}

/** Two more deployments take the log indexes of lost ones. */
async function assertServed(kept: Readonly<Record<string, string>>, cause: RegExp): Promise<void> {
  await deploy('epsilon');
  await deploy('beta', 3);
  const versions: Record<string, string> = { ...kept, beta: 'beta 3', epsilon: 'epsilon 1' };
  await expect
    .poll(() => Promise.all(NAMES.map(call)), { timeout: 20_000 })
    .toEqual(NAMES.map((name) => versions[name] ?? '404'));
  expect(faults).toEqual([]);
  expect(['r1', 'dp1', 'w1'].map((id) => readFileSync(path(id, 'log'), 'utf8')).join('')).toMatch(cause);
}

beforeEach(async () => {
  cluster = new TestCluster();
  await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  for (const name of ['alpha', 'beta', 'gamma']) await deploy(name);
  await cluster.json('stop', 'r1');
  cpSync(path('r1', 'data'), path('copy'), { recursive: true });
  await cluster.start('r1');
  await deploy('delta');
  await deploy('beta', 2);
  await cluster.json('delete', 'alpha');
  await cluster.json('backup', path('backup'));
  [isCalling, faults] = [true, []];
  calling = keepCalling();
});

afterEach(async () => {
  isCalling = false;
  await calling;
  await cluster.close();
});

const RESTORED = { gamma: 'gamma 1', delta: 'delta 1' };
const COPIED = { alpha: 'alpha 1', gamma: 'gamma 1' };

it.each([
  ['a higher term', 2, /the functions differ from the leader’s/],
  ['the same term', 1, /has followed another leader/],
])('a new bootstrap and a restore in %s', async (_, restarts, cause) => {
  const { dataPlanes, workers } = cluster.view;
  const signal = (name: string): void => {
    for (const { pid } of [...dataPlanes, ...workers]) process.kill(pid, name);
  };
  // The old cluster is in term 2. Paused processes do not report that to the new one.
  signal('SIGSTOP');
  try {
    await replaceLog(bootstrap);
    for (let term = 1; term <= restarts; term++) {
      await until('a leader', async () => (await cluster.status()).leader !== '');
      await cluster.json('stop', 'r1');
      await cluster.start('r1');
    }
  } finally {
    signal('SIGCONT');
  }
  await cluster.json('restore', path('backup'));
  await assertServed(RESTORED, cause);
});

it('two recoveries from one copy', async () => {
  await replaceLog(recover);
  await deploy('delta', 2);
  await until('delta', async () => (await call('delta')) === 'delta 2');
  await replaceLog(recover);
  await assertServed(COPIED, /has followed another leader/);
});

it('a directory that is put back from a snapshot', async () => {
  await replaceLog(putBack);
  await assertServed(COPIED, /has followed another leader/);
});

it('another cluster name on the old state directories', async () => {
  await cluster.json('down');
  const rename = (file: string): void =>
    writeFileSync(
      file,
      JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), cluster: 'renamed' }),
    );
  rename(path('cluster.json'));
  rename(path('r1', 'config.json'));
  rmSync(path('r1', 'data'), { recursive: true });
  await bootstrap();
  await cluster.up();
  await assertServed({}, /is from another cluster/);
});
