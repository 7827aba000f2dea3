/** A test command that no tier runs can fail for whole releases without anyone noticing. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { longParts } from '../../long/catalogue.ts';
import type { Command } from '../../long/command.ts';
import { releaseParts } from '../../release/catalogue.ts';

const read = (file: string): string => readFileSync(join(packageRoot(), file), 'utf8');
const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };

/** Their parts together are the whole command. */
const DIVIDED = new Set(['sim:mutants', 'chaos']);
/** These run other scripts or parts of their own, outside the gate. */
const TIERS = ['test:long', 'test:deploy'];

function withoutTier(names: readonly string[]): string[] {
  const gate = Array.from(read('.ci/run').matchAll(/^ *npm (?:run )?(\S+)$/gm), ([, name]) => name);
  const long = [...longParts().values()].flatMap((command) => {
    const [name = '', ...args] = 'script' in command ? command.script : [];
    return args.length === 0 || DIVIDED.has(name) ? [name] : [];
  });
  const run = new Set([...TIERS, ...gate, ...long]);
  return names.filter((name) => /^(?:test|sim|chaos|demo)\b/.test(name) && !run.has(name));
}

it('a tier runs each test script with its default arguments', () => {
  expect(withoutTier(Object.keys(scripts))).toEqual([]);
});

it('finds a script that no tier runs', () => {
  expect(withoutTier(['test:recovery', 'test:new', 'format'])).toEqual(['test:new']);
});

it('each part of release:check runs a script that exists, or tests that exist', () => {
  const tests = globSync('test/**/*.test.ts', { cwd: packageRoot() });
  const exists = (command: Command): boolean =>
    'script' in command
      ? Object.hasOwn(scripts, command.script[0] ?? '')
      : tests.some((file) => file.includes(command.vitest.at(-1) ?? '\0'));
  expect([...releaseParts()].filter(([, command]) => !exists(command))).toEqual([]);
});
