/** The branches of src/os for macOS, on any system. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { isPortFree } from '../../../src/os/ports.ts';
import { survivingGroups } from '../../../src/os/process-groups.ts';
import { isAlive, startTime, thisProcess } from '../../../src/os/process-identity.ts';
import { Folder } from '../cli/folder.ts';

const { platform, pid } = process;

beforeEach(() => void Object.defineProperty(process, 'platform', { value: 'darwin' }));
afterEach(() => {
  Object.defineProperty(process, 'platform', { value: platform });
  vi.unstubAllEnvs();
});

it('recognizes a process in another time zone', () => {
  const started = thisProcess();
  vi.stubEnv('TZ', 'NPT-5:45');
  const times = [started.startedAt, 'Thu Jan  1 00:00:00 1970'];
  expect(times.map((startedAt) => isAlive({ pid, startedAt }))).toEqual([true, false]);
});

it('takes a zombie for ended', async () => {
  // sleep never waits for the child that it has from the shell.
  const parent = spawn('sh', ['-c', 'sleep 600 & echo $!; exec sleep 600']);
  onTestFinished(() => void parent.kill());
  const child = Number(String(await once(parent.stdout, 'data')));
  expect(startTime(child)).toBeDefined();
  process.kill(child, 'SIGKILL');
  await expect.poll(() => startTime(child)).toBeUndefined();
});

it('does not take a later process with the same pid for a recorded group', () => {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const survivorsOf = (startedMs: number): readonly number[] => {
    folder.write({ '.groups': JSON.stringify([[pid, startedMs]]) });
    return survivingGroups(folder.path);
  };
  const startedMs = Date.parse(`${thisProcess().startedAt} UTC`);
  expect([survivorsOf(startedMs + 900), survivorsOf(startedMs - 60_000)]).toEqual([[pid], []]);
});

it('finds a listener that does not collide with the first probe', async () => {
  // On Linux, two loopback addresses collide as little as these two do on macOS.
  const other = createServer().listen({ host: platform === 'linux' ? '127.0.0.2' : '0.0.0.0', port: 0 });
  await once(other, 'listening');
  onTestFinished(() => void other.close());
  expect(await isPortFree('127.0.0.1', (other.address() as AddressInfo).port)).toBe(false);
});
