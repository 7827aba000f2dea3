/**
 * Runs the commands for a lost majority from docs/operate/repairs.md. Each replica's folder in a local
 * cluster stands for a host, and the test is their service manager.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import type { ClusterStatus } from '../../src/wire/gen/baton/api/v1/api.ts';
import { commandsOf } from '../setup/manual.ts';
import { http, TestCluster, until, VERSIONED } from './harness.ts';

const cluster = new TestCluster();
const dataOf = (id: string): string => join(cluster.dir, id, 'data');
const units = new Map<string, ChildProcess>();

/** With Restart=always. */
function start(id: string): void {
  const args = [batonProgram(), 'control-plane', '--config', join(cluster.dir, id, 'config.json')];
  const child = spawn(process.execPath, args, { stdio: 'ignore' });
  units.set(id, child);
  child.on('exit', () => units.has(id) && start(id));
}

async function stop(id: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  const child = units.get(id);
  units.delete(id);
  if (child?.kill(signal)) await once(child, 'exit');
}

const manager = createServer(({ url = '' }, response) => {
  const [, verb, id = ''] = url.split('/');
  void Promise.resolve(verb === 'start' ? start(id) : stop(id)).then(() => response.end());
});

/** The hosts have one user, and their paths lead into the cluster's directory. */
const HOSTS = `
ssh() {
  local host=\${1#root@} command="\${*:2}"
  command=\${command//'/var/lib/baton/control-plane'/$PWD/$host/data}
  HOST=$host bash -c "\${command//'/etc/baton/control-plane.yaml'/$PWD/$host/config.json}"
}
systemctl() { [ "$2" = baton-control-plane ] && curl -fsS --noproxy '*' "$MANAGER/$1/$HOST"; }
runuser() { "\${@:4}"; }
chown() { :; }
baton() { "$NODE" "$PROGRAM" "$@"; }
export -f systemctl runuser chown baton
`;

async function followManual(survivor: string, others: string): Promise<string> {
  const commands = commandsOf('A majority of replicas lost their disks')
    .replace('a.example', survivor)
    .replace('b.example c.example', others);
  const env = {
    ...process.env,
    MANAGER: `http://127.0.0.1:${(manager.address() as AddressInfo).port}`,
    NODE: process.execPath,
    PROGRAM: batonProgram(),
  };
  return (await promisify(execFile)('bash', ['-c', HOSTS + commands], { cwd: cluster.dir, env })).stdout;
}

async function untilStatus(what: string, holds: (status: ClusterStatus) => boolean): Promise<void> {
  await until(what, async () => {
    const reply = await http(`${cluster.view.replicas[0]?.http}/v1/status?allProblems=true`).catch(
      () => undefined,
    );
    return reply?.status === 200 && holds(JSON.parse(reply.body) as ClusterStatus);
  });
}

const isWhole = ({ leader, replicas, commitIndex }: ClusterStatus): boolean =>
  leader !== '' &&
  replicas.every(({ voter, appliedIndex }) => voter && appliedIndex === commitIndex) &&
  new Set(replicas.map(({ stateHash }) => stateHash)).size === 1;

beforeAll(async () => {
  await once(manager.listen(0, '127.0.0.1'), 'listening');
  await cluster.up('--workers', '1', '--data-planes', '1', '--isolation', 'none');
  const { digest: artifact, entry } = await cluster.upload(VERSIONED);
  const put = await cluster.put('shop', { artifact, entry, env: { VERSION: 'kept' } }, 0, '?trial=false');
  if (put.status !== 200) throw new Error(put.body);
  await cluster.json('stop', 'r1', 'r2', 'r3');
  for (const { id } of cluster.view.replicas) start(id);
  await untilStatus('three equal replicas', isWhole);
});

afterAll(async () => {
  await Promise.all([...units.keys()].map((id) => stop(id)));
  manager.close();
  await cluster.close();
});

it('the manual recovers a cluster whose emptied replicas were restarted, also after mistakes', async () => {
  const lost = ['r2', 'r3'];
  await Promise.all(lost.map((id) => stop(id, 'SIGKILL')));
  for (const id of lost) rmSync(dataOf(id), { recursive: true });
  // If r1 still led when they return, it would send them its log, and they would not be empty.
  await untilStatus('the end of the term', ({ leader }) => leader === '');
  for (const id of lost) start(id);
  await untilStatus('the loss in the status', ({ problems }) =>
    problems.some(({ message }) => message === 'no leader: r2 has lost its data; r3 has lost its data'),
  );

  // As cp -a does it when the target exists.
  for (const name of ['log', 'artifacts'])
    cpSync(join(dataOf('r1'), name), join(dataOf('r2'), 'data', name), {
      recursive: true,
      filter: (path) => !path.includes('/log/lock'),
    });
  await expect(followManual('r2', 'r1 r3')).rejects.toThrow(/r2\/data contains no data to recover from/);

  const { ino } = statSync(dataOf('r2'));
  const copies = (await followManual('r1', 'r2 r3')).match(/^epoch .*/gm) ?? [];
  expect(copies[0]).toMatch(/^epoch 2, last index \d+ of term \d+, 1 function, state [\da-f]{32}$/);
  expect(copies).toEqual([copies[0], copies[0], copies[0]]);
  expect(readdirSync(dataOf('r2'))).toContainEqual(expect.stringMatching(/^old-\d+$/));
  // It may be the mount point of the new disk, which cannot be moved.
  expect(statSync(dataOf('r2')).ino).toBe(ino);
  await untilStatus('a healthy cluster', (status) => isWhole(status) && status.problems.length === 0);
  const { body } = await http(`${cluster.view.dataPlanes[0]?.url}/function/shop`);
  expect(JSON.parse(body)).toEqual({ version: 'kept', path: '/' });
}, 120_000);
