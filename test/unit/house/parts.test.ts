/** `--list`, `--only` and `--failed` of test:long and test:deploy. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Flags } from '../../setup/flags.ts';
import { Parts } from '../../setup/parts.ts';

const ALL = ['logic', 'chaos/kill', 'chaos/kill-all', 'chaos/pause'];
const NEVER = new AbortController().signal;

class ThrowingFlags extends Flags {
  override refuse(why: string): never {
    throw new Error(why);
  }
}
const flags = new ThrowingFlags('test:it');

/** @returns a function that starts the command again in the same checkout */
function checkout(print: (text: string) => void = () => undefined): () => Parts {
  const folder = mkdtempSync(join(tmpdir(), 'baton-parts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return () => new Parts(ALL, join(folder, 'results', 'it.json'), print);
}

it('--only selects a part or a group, and rejects other names', () => {
  const parts = checkout()();
  expect(parts.choose({}, flags)).toEqual(ALL);
  expect(parts.choose({ only: 'chaos/kill,logic' }, flags)).toEqual(['logic', 'chaos/kill']);
  expect(parts.choose({ only: 'chaos' }, flags)).toEqual(ALL.slice(1));
  expect(() => parts.choose({ only: 'cha' }, flags)).toThrow('--only: no part "cha"');
});

it('--failed selects a failed part until it passes', async () => {
  const start = checkout();
  expect(() => start().choose({ failed: true }, flags)).toThrow('have not run');
  expect(await start().run(ALL, async (part) => part !== 'chaos/kill', NEVER)).toBe(false);
  expect(await start().run(['logic'], async () => true, NEVER)).toBe(true);
  expect(start().choose({ failed: true }, flags)).toEqual(['chaos/kill']);
  await start().run(['chaos/kill'], async () => true, NEVER);
  expect(start().choose({ failed: true }, flags)).toEqual([]);
});

it('an interrupted run fails, and --failed continues it', async () => {
  const start = checkout();
  const interruption = new AbortController();
  const passes = async (part: string): Promise<boolean> => {
    if (part === 'chaos/kill-all') interruption.abort();
    return true;
  };
  expect(await start().run(ALL, passes, interruption.signal)).toBe(false);
  expect(start().choose({ failed: true }, flags)).toEqual(['chaos/kill-all', 'chaos/pause']);
});

it('--list prints the last result of each part', async () => {
  let printed = '';
  const start = checkout((text) => (printed += text));
  await start().run(['logic', 'chaos/kill'], async (part) => part === 'logic', NEVER);
  printed = '';
  start().list(ALL.slice(0, 3));
  expect(printed).toMatch(
    /^logic +passed in \d+ s\nchaos\/kill +FAILED in \d+ s\nchaos\/kill-all +not run\n$/,
  );
});
