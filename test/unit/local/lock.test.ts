/** One command at a time starts processes of a cluster, or edits a file. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { whileEditing, whileLocked } from '../../../src/hosting/lock.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'baton-lock-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const file = (): string => join(folder, 'starting.json');

it('refuses the second, and says who is at it', async () => {
  const second = whileLocked(folder, () => whileLocked(folder, async () => 'both'));
  await expect(second).rejects.toMatchObject({
    message: `process ${process.pid} is starting the cluster in ${folder}`,
    hint: `wait for it to finish, or stop it: kill ${process.pid}`,
  });
});

it('is given back, after a failure too', async () => {
  await expect(whileLocked(folder, () => Promise.reject(new Error('no')))).rejects.toThrow('no');
  expect(existsSync(file())).toBe(false);
  expect(await whileLocked(folder, async () => 'done')).toBe('done');
});

it.each([
  ['whose number another process has now', JSON.stringify({ pid: process.pid, startedAt: '1' })],
  ['that ended before it wrote its name', ''],
  ['that wrote half of it', '{"pid":'],
])('is taken over from one %s, by one of many', async (_who, left) => {
  writeFileSync(file(), left);
  let refused = 0;
  const untilOthersAreRefused = (): Promise<void> => vi.waitFor(() => expect(refused).toBe(4));
  const one = (): Promise<unknown> => whileLocked(folder, untilOthersAreRefused).catch(() => refused++);
  await Promise.all(Array.from({ length: 5 }, one));
  expect(refused).toBe(4);
  expect(readdirSync(folder)).toEqual([]);
});

it('edits run one at a time, after a command that was killed during its own', async () => {
  const edited = join(folder, 'volumes.json');
  const module = new URL('../../../src/hosting/lock.ts', import.meta.url).href;
  const script = `(await import('${module}')).whileEditing(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))`;
  spawnSync(process.execPath, ['--input-type=module', '-e', script, edited]);
  expect(readdirSync(folder)).toEqual(['volumes.json.lock']);
  let count = 0;
  const edit = async (): Promise<void> => {
    const read = count;
    await setImmediate();
    count = read + 1;
  };
  await Promise.all(Array.from({ length: 12 }, () => whileEditing(edited, edit)));
  expect([count, readdirSync(folder)]).toEqual([12, []]);
});

it('a stale lock is left to the process that is taking it over, unless that was killed', async () => {
  for (const path of [file(), `${file()}.takeover`]) writeFileSync(path, '');
  utimesSync(file(), 0, 0);
  const taking = whileLocked(folder, async () => 'done');
  expect(existsSync(file())).toBe(true);
  utimesSync(`${file()}.takeover`, 0, 0);
  expect([await taking, readdirSync(folder)]).toEqual(['done', []]);
});
