import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Keeper, quoted } from '../../../src/sandbox/jail/keeper.ts';

const isAllowed = spawnSync('unshare', ['--mount', 'true']).status === 0;
let keeper: Keeper;
let folder: string;

beforeEach(() => {
  keeper = new Keeper();
  folder = mkdtempSync(join(tmpdir(), "baton keeper's "));
});

afterEach(async () => {
  await keeper.close();
  rmSync(folder, { recursive: true });
});

test.runIf(isAllowed)(
  'what is mounted inside is not seen outside, and commands can be run beside it',
  async () => {
    const place = join(folder, 'place');
    mkdirSync(place);
    await keeper.run(`mount -t tmpfs none ${quoted(place)} && touch ${quoted(join(place, 'inside'))}`);
    expect(existsSync(join(place, 'inside'))).toBe(false);
    const [file = '', ...args] = keeper.enter(['ls', place]);
    expect(spawnSync(file, args, { encoding: 'utf8' }).stdout).toBe('inside\n');
  },
);

test.runIf(isAllowed)('calls are answered in order, each with its own output or failure', async () => {
  const answers = await Promise.allSettled([
    keeper.run('echo one'),
    keeper.run('echo no such thing >&2; false'),
    keeper.run(`printf '%s' ${quoted(`it's "$HOME" \`x\``)}`),
  ]);
  expect(
    answers.map((answer) => (answer.status === 'fulfilled' ? answer.value : answer.reason.message)),
  ).toEqual(['one\n', 'no such thing', `it's "$HOME" \`x\``]);
});

test.runIf(isAllowed)('commands for the end run when the pipe is closed', async () => {
  writeFileSync(join(folder, 'a'), '');
  await keeper.atEnd(`rm ${quoted(join(folder, 'a'))}`);
  await keeper.atEnd(`touch ${quoted(join(folder, 'b'))}`);
  await keeper.close();
  await vi.waitUntil(() => existsSync(join(folder, 'b')) && !existsSync(join(folder, 'a')), 20_000);
  await expect(keeper.run('true')).rejects.toThrow('has exited');
});
