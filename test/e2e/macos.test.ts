/**
 * A local cluster with the branches for macOS. On Linux, test/fixtures/as-macos.cjs selects them. The last
 * test stops the cluster.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram, packageRoot } from '../../src/hosting/package-root.ts';
import { startTime } from '../../src/os/process-identity.ts';
import { psSync } from '../../src/os/ps.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, until, type ClusterView } from './harness.ts';

/** It has none of the worker's variables, so the guardian's shell cannot find it in /proc either. */
const START = ['sh', '-c', 'exec env -i "$(command -v node)" server.cjs "$PORT" "$KEY"'];
const SERVER = `const [port, file] = process.argv.slice(2);
const state = JSON.stringify({ pid: process.pid, key: require('fs').readFileSync(file, 'utf8') });
require('http').createServer((request, response) => response.end(state)).listen(port);`;

const folder = new Folder();
let view: ClusterView;

async function baton(args: readonly string[], TZ = 'CET-1'): Promise<string> {
  const flags = ['--require', join(packageRoot(), 'test/fixtures/as-macos.cjs'), batonProgram()];
  const env = { ...process.env, TZ, BATON_DIR: folder.at('cluster') };
  return (await promisify(execFile)(process.execPath, [...flags, ...args], { cwd: folder.path, env })).stdout;
}

async function up(...flags: string[]): Promise<void> {
  view = JSON.parse(await baton(['up', '--detach', '--json', ...flags])) as ClusterView;
}

function program(): Promise<{ pid: number; key: string }> {
  return until(
    'a response',
    async () => {
      const { status, body } = await http(`${view.dataPlanes[0]?.url}/function/app`);
      return status === 200 && (JSON.parse(body) as { pid: number; key: string });
    },
    60_000,
  );
}

const isRunning = (pid: number): boolean => startTime(pid) !== undefined;
const untilGone = (pid: number): Promise<boolean> => until(`the end of ${pid}`, () => !isRunning(pid));

beforeAll(async () => {
  folder.write({ 'app/server.cjs': SERVER, key: 'sesame' });
  await up('--replicas', '1', '--workers', '1', '--data-planes', '1');
  await baton(['secret', 'set', 'app', 'KEY', '--from-file', 'key', '--as-file']);
  await baton(['deploy', 'app', '--min', '1', '--start-timeout', '60s', '--', ...START]);
});
afterAll(async () => {
  await baton(['down']);
  folder.remove();
});

it('gives a program its secret file', async () => {
  expect((await program()).key).toBe('sesame');
});

it('ends the programs of a killed worker', async () => {
  const { pid } = await program();
  const worker = Number(view.workers[0]?.pid);
  process.kill(worker, 'SIGKILL');
  await Promise.all([worker, pid].map(untilGone));
  await up();
  expect((await program()).pid).not.toBe(pid);
});

it('ends them at the next start if the guardian was killed too', async () => {
  const { pid } = await program();
  const worker = Number(view.workers[0]?.pid);
  const table = psSync(['-A', '-ww', '-o', 'pid=,ppid=,args=']);
  const guardian = Number(new RegExp(`^ *(\\d+) +${worker} .*baton-guardian`, 'm').exec(table)?.[1]);
  process.kill(worker, 'SIGSTOP');
  for (const one of [guardian, worker]) process.kill(one, 'SIGKILL');
  await untilGone(worker);
  expect(isRunning(pid)).toBe(true);
  await up();
  await untilGone(pid);
});

it('is stopped from another time zone', async () => {
  const pids = [...view.nats, ...view.replicas, ...view.dataPlanes, ...view.workers].map(({ pid }) => pid);
  expect(pids.filter(isRunning)).toHaveLength(4);
  await baton(['down'], 'EST5');
  expect(pids.filter(isRunning)).toEqual([]);
});
