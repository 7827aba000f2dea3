/**
 * `baton up` resizes a cluster: with TLS, stopped, interrupted, with a dead replica, and from the directories
 * of earlier releases.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { batonProgram, packageRoot } from '../../src/hosting/package-root.ts';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { http, moveToFreePorts, TestCluster, until } from './harness.ts';
import { deploy, deployPair, expectResize, underLoad } from './resizing.ts';

const LONG = { timeout: 400_000 };
const SMALL = ['--data-planes', '1', '--workers', '1'];

function newCluster(): TestCluster {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  return cluster;
}

const idsOf = ({ view }: TestCluster): string =>
  [...view.replicas, ...view.dataPlanes, ...view.workers].map(({ id }) => id).join(' ');

/** Sends the signal once `baton up` has printed the line. */
async function interrupt(
  cluster: TestCluster,
  flags: string,
  line: string,
  signal: NodeJS.Signals,
): Promise<void> {
  const child = spawn(process.execPath, [
    batonProgram(),
    'up',
    '--detach',
    '--dir',
    cluster.dir,
    ...flags.split(' '),
  ]);
  let printed = '';
  child.stderr.on('data', (text: Buffer) => {
    printed += String(text);
    if (printed.includes(line) && !child.killed) child.kill(signal);
  });
  await once(child, 'close');
  expect(printed).toContain(line);
}

it('with TLS and three NATS servers: up and down under load, and no replica id returns', LONG, async () => {
  const cluster = newCluster();
  await cluster.up('--tls', '--nats', '3', '--supervise');
  await deployPair(cluster);
  await underLoad(cluster, async () => {
    await expectResize(
      cluster,
      '--replicas 5 --data-planes 3 --workers 3',
      'r1 r2 r3 r4 r5 dp1 dp2 dp3 w1 w2 w3',
    );
    await expectResize(cluster, '--replicas 3 --data-planes 1', 'r1 r2 r3 dp1 w1 w2 w3');
    await expectResize(cluster, '--replicas 5 --workers 1', 'r1 r2 r3 r6 r7 dp1 w1');
    await expectResize(cluster, '--workers 2', 'r1 r2 r3 r6 r7 dp1 w1 w2');
  });
  expect(readdirSync(join(cluster.dir, 'tls')).filter((id) => /^(r[45]|dp[23]|w3)$/.test(id))).toEqual([]);
  const killed = cluster.view.replicas[4]?.pid ?? 0;
  cluster.kill(killed);
  await until(
    'the supervisor restarts r7',
    async () => ![0, killed].includes((await cluster.status()).replicas[4]?.pid ?? 0),
  );
});

it('a stopped cluster starts with its new size, and keeps it', LONG, async () => {
  const cluster = newCluster();
  await cluster.up();
  await deploy(cluster, 'kept', `export default () => 'kept';`);
  await cluster.baton('down');
  await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '3');
  await cluster.baton('down');
  await cluster.up();
  expect(idsOf(cluster)).toBe('r1 dp1 w1 w2 w3');
  await expectResize(cluster, '--workers 0', 'r1 dp1');
  await expectResize(cluster, '--workers 1 --replicas 3', 'r1 r4 r5 dp1 w1');
  expect((await cluster.baton('invoke', 'kept')).stdout).toBe('kept');
});

it('the next baton up finishes an interrupted resize, or cancels it with another size', LONG, async () => {
  const cluster = newCluster();
  await cluster.up('--replicas', '1', '--data-planes', '1');
  await deployPair(cluster);
  await underLoad(cluster, async () => {
    await interrupt(cluster, '--replicas 3', 'starting r2', 'SIGINT');
    await expectResize(cluster, '', 'r1 r2 r3 dp1 w1 w2');
    await interrupt(cluster, '--replicas 5', 'starting r4', 'SIGINT');
    await expectResize(cluster, '--replicas 3', 'r1 r2 r3 dp1 w1 w2');
    await interrupt(cluster, '--workers 1', 'draining w2', 'SIGINT');
    await expectResize(cluster, '--workers 2', 'r1 r2 r3 dp1 w1 w2');
    await interrupt(cluster, '--replicas 1 --workers 1', 'removing r3', 'SIGKILL');
    await expectResize(cluster, '', 'r1 dp1 w1');
  });
  expect((await cluster.baton('up', '--detach')).stderr).not.toContain('resize');
});

it('shrinking removes a dead replica, and growing replaces one that was removed by hand', LONG, async () => {
  const cluster = newCluster();
  await cluster.up('--replicas', '5', ...SMALL);
  await cluster.baton('stop', 'r2');
  // With its port taken, it cannot start.
  const squatter = createServer((socket) => socket.destroy()).listen(
    loadLocalCluster(cluster.dir).replicas[1]?.http,
    '127.0.0.1',
  );
  onTestFinished(() => void squatter.close());
  await expectResize(cluster, '--replicas 3', 'r1 r3 r4 dp1 w1');
  await cluster.json('replica', 'remove', 'r3');
  expect(await cluster.baton('up', '--detach')).toMatchObject({ code: 0 });
  await expectResize(cluster, '--replicas 3', 'r1 r4 r6 dp1 w1');
});

it('running jails cannot reach the API of a new replica', LONG, async ({ skip }) => {
  const cluster = newCluster();
  await cluster.up('--replicas', '1', ...SMALL);
  const [worker] = await cluster.json<{ hostPorts?: string }[]>('get', 'workers');
  skip(worker?.hostPorts?.startsWith('all') !== true, 'this host has no jails with host ports');
  const source = `export default (request) => fetch('http://127.0.0.1:' + new URL(request.url).searchParams.get('port') + '/healthz', { signal: AbortSignal.timeout(3000) }).then(() => 'open', () => 'closed');`;
  await deploy(cluster, 'probe', source, '--min', '1');
  const service = createServer((socket) =>
    socket.on('error', () => undefined).end('HTTP/1.1 204 No Content\r\n\r\n'),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => void service.close());
  await expectResize(cluster, '--replicas 3', 'r1 r2 r3 dp1 w1');
  const probe = async (port: number | undefined): Promise<string> =>
    (await http(`${cluster.view.dataPlanes[0]?.url}/function/probe?port=${port}`)).body;
  await until(
    'a service of the host',
    async () => (await probe((service.address() as { port: number }).port)) === 'open',
  );
  expect(await probe(loadLocalCluster(cluster.dir).replicas[2]?.http)).toBe('closed');
});

/** The directory of 8021aab has one replica, so it grows through three. */
it.each([
  ['f1505d3', 'format-1', 'greet', 'welcome'],
  ['8021aab', 'format-2', 'greet--first', 'one'],
])(
  'a directory of %s grows to five replicas, and the new ones hold all of it',
  LONG,
  async (_release, format, name, greeting) => {
    const cluster = newCluster();
    cpSync(join(packageRoot(), 'test', 'fixtures', format, 'written', 'cluster'), cluster.dir, {
      recursive: true,
    });
    await moveToFreePorts(join(cluster.dir, 'cluster.json'));
    const artifactsOf = (id: string): Buffer[] => {
      const directory = join(cluster.dir, id, 'data', 'artifacts');
      return readdirSync(directory)
        .filter((file) => /^[\da-f]{64}$/.test(file))
        .toSorted()
        .map((file) => readFileSync(join(directory, file)));
    };
    const artifacts = artifactsOf('r1');
    expect(artifacts).toHaveLength(2);
    await cluster.up('--replicas', '5');
    expect(idsOf(cluster)).toBe('r1 r2 r3 r4 r5 dp1 w1');
    for (const id of ['r4', 'r5']) expect(artifactsOf(id)).toEqual(artifacts);
    await until('five voters with one state', async () => {
      const { replicas } = await cluster.status();
      return (
        replicas.filter(({ voter, stateHash }) => voter && stateHash === replicas[0]?.stateHash).length === 5
      );
    });

    // The majority needs both new replicas, and the worker has to fetch the artifact again.
    await cluster.json('stop', 'r1', 'r2', 'w1');
    rmSync(join(cluster.dir, 'w1', 'state'), { recursive: true });
    await until('a leader', async () => (await cluster.baton('transfer-leadership', 'r5')).code === 0);
    await cluster.start('w1');
    const { body } = await until('a cold start', async () => {
      const answer = await http(`${cluster.view.dataPlanes[0]?.url}/function/${name}`);
      return answer.status === 200 && answer;
    });
    expect(JSON.parse(body)).toMatchObject({ greeting });
  },
);
