/**
 * Real processes of the release before the last one meet this release. Only the processes are replaced, as in
 * static files: no command line checks first.
 */
import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { LAST_RELEASE, previousProgram, REFUSED_RELEASE } from '../../cluster/testbed/previous-release.ts';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { http, TestCluster, until, type ClusterView } from './harness.ts';

const WAIT_MS = 60_000;
const TEST_MS = 300_000;
const REFUSAL = `runs a release before ${LAST_RELEASE.name}, which cannot work with baton`;

interface Status {
  readonly storedVersion?: string;
  readonly replicas: readonly {
    readonly id: string;
    readonly appliedIndex: number;
    readonly stateHash: string;
  }[];
  readonly problems: readonly { readonly message: string; readonly hint: string }[];
}

const cluster = new TestCluster();
let older: string;

async function run<T>(program: string, ...args: string[]): Promise<T> {
  const argv = ['--no-warnings', program, ...args, '--dir', cluster.dir, '--json'];
  return JSON.parse((await promisify(execFile)(process.execPath, argv)).stdout) as T;
}

const deploy = (program: string, name: string): Promise<unknown> =>
  run(program, 'deploy', join(cluster.dir, 'handler.mjs'), '--name', name);

const idsOf = (members: readonly { readonly id: string }[]): string[] => members.map(({ id }) => id);

async function statusAt(replica: number): Promise<Status | undefined> {
  const answer = await http(`${cluster.view.replicas[replica]?.http}/v1/status`).catch(() => undefined);
  return answer?.status === 200 ? (JSON.parse(answer.body) as Status) : undefined;
}

/** Stops a replica, and runs this release with its configuration. */
async function replaceReplica(index: number): Promise<{ readonly log: () => string; stop(): Promise<void> }> {
  const { id = '', pid } = cluster.view.replicas[index] ?? {};
  const words = execFileSync('ps', ['-ww', '-o', 'args=', '-p', `${pid}`], { encoding: 'utf8' })
    .trim()
    .split(' ');
  await run(older, 'stop', id);
  const child: ChildProcess = spawn(process.execPath, [
    batonProgram(),
    ...words.slice(words.indexOf('control-plane')),
  ]);
  const closed = once(child, 'close');
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (log += String(bytes)));
  const stop = async (): Promise<void> => {
    child.kill();
    await closed;
  };
  onTestFinished(stop, WAIT_MS);
  return { log: () => log, stop };
}

async function expectServed(name: string): Promise<void> {
  for (const { url } of cluster.view.dataPlanes)
    await until(
      `${name} at ${url}`,
      async () => (await http(`${url}/function/${name}`)).status === 200,
      WAIT_MS,
    );
}

async function goBack(...ids: string[]): Promise<void> {
  cluster.view = await run<ClusterView>(older, 'start', ...ids);
  await until(
    'three replicas with one state',
    async () => {
      const hashes = (await statusAt(0))?.replicas.map(({ stateHash }) => stateHash) ?? [];
      return hashes.length === 3 && new Set(hashes).size === 1;
    },
    WAIT_MS,
  );
  const stored = await until('a leader', async () => (await statusAt(0))?.storedVersion, WAIT_MS);
  expect(stored).toBe(REFUSED_RELEASE.name);
}

beforeAll(async () => {
  older = previousProgram(REFUSED_RELEASE);
  cluster.view = await run<ClusterView>(older, 'up', '--detach');
  writeFileSync(join(cluster.dir, 'handler.mjs'), `export default { fetch: () => new Response('ok') };`);
  await deploy(older, 'first');
}, 1_500_000);

afterAll(() => cluster.close(), WAIT_MS);

it(
  'one replica of this release in a running cluster logs the refusal once, and can go back',
  { timeout: TEST_MS },
  async () => {
    const replica = await replaceReplica(2);
    await until('the refusal', () => replica.log().includes(REFUSAL), WAIT_MS);
    await deploy(older, 'second');
    await expectServed('second');
    const refused = replica.log().match(new RegExp(`replica \\S+ ${REFUSAL}`, 'g')) ?? [];
    expect(refused).toEqual([...new Set(refused)]);
    expect((await http(`${cluster.view.replicas[2]?.http}/readyz?joined`)).status).toBe(503);
    await replica.stop();
    await goBack(...idsOf(cluster.view.replicas.slice(2)));
  },
);

it(
  'a leader of this release names all older processes, refuses changes, and can go back',
  { timeout: TEST_MS },
  async () => {
    const { replicas, workers, dataPlanes } = cluster.view;
    const replaced = [await replaceReplica(1), await replaceReplica(2)];
    const expected = idsOf([...replicas.slice(0, 1), ...workers, ...dataPlanes]);
    await until(
      'each refusal in the status',
      async () => {
        const messages = (await statusAt(1))?.problems.map(({ message }) => message) ?? [];
        return expected.every((id) => messages.some((message) => message.includes(` ${id} ${REFUSAL}`)));
      },
      WAIT_MS,
    );
    const deletion = await http(`${replicas[1]?.http}/v1/functions/first`, { method: 'DELETE' });
    expect(deletion.body).toContain(REFUSAL);
    await expectServed('first');
    for (const replica of replaced) await replica.stop();
    await goBack(...idsOf(replicas.slice(1)));
    await deploy(older, 'third');
    await expectServed('third');
  },
);

it(
  'the stopped cluster starts with this release, and serves its functions',
  { timeout: TEST_MS },
  async () => {
    await run(older, 'down');
    await cluster.up();
    for (const name of ['first', 'second', 'third']) await expectServed(name);
    await deploy(batonProgram(), 'fourth');
    await expectServed('fourth');
    expect(JSON.stringify((await statusAt(0))?.problems)).not.toContain(REFUSAL);
  },
);
