/** How test:long, test:deploy and release:check select parts, and which results count. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { checkRelease } from '../../release/check.ts';
import { cloneOf } from '../../release/clone.ts';
import { Flags } from '../../setup/flags.ts';
import { PartResults, type Outcome } from '../../setup/part-results.ts';
import { Parts } from '../../setup/parts.ts';
import { repositoryIn, type Repository } from './repository.ts';

const ALL = ['logic', 'chaos/kill', 'chaos/kill-all', 'chaos/pause'];
const NEVER = new AbortController().signal;

class ThrowingFlags extends Flags {
  override refuse(why: string): never {
    throw new Error(why);
  }
}

let checkout: string;
let repository: Repository;
let first: string;
let printed: string;

beforeEach(() => {
  checkout = mkdtempSync(join(tmpdir(), 'baton-parts-'));
  repository = repositoryIn(checkout);
  first = repository.commit('src/a.ts', '1');
});
afterEach(() => rmSync(checkout, { recursive: true }));

/** Starts the command again in the same checkout. */
function start(): Parts {
  printed = '';
  return new Parts(ALL, new PartResults('it', checkout), (text) => (printed += text));
}

const chosen = (choice: Parameters<Parts['choose']>[0]): readonly string[] =>
  start().choose(choice, new ThrowingFlags('test:it'));

/** Parts without a state pass. */
const run = (parts: readonly string[], states: Record<string, Outcome['state']> = {}): Promise<boolean> =>
  start().run(parts, async (part) => ({ state: states[part] ?? 'passed' }), NEVER);

/** Interrupts a run of all parts during the third. */
function interruptedRun(): Promise<boolean> {
  const interruption = new AbortController();
  const runPart = async (part: string): Promise<Outcome> => {
    if (part === 'chaos/kill-all') interruption.abort();
    return { state: 'passed' };
  };
  return start().run(ALL, runPart, interruption.signal);
}

it('--only selects a part or a group', () => {
  expect(chosen({})).toEqual(ALL);
  expect(chosen({ only: 'chaos/kill,logic' })).toEqual(['logic', 'chaos/kill']);
  expect(chosen({ only: 'chaos' })).toEqual(ALL.slice(1));
});

it('--shard gives each part to one shard, which keeps it when it resumes', async () => {
  expect(['1/3', '2/3', '3/3'].map((shard) => chosen({ shard }))).toEqual([
    ['logic', 'chaos/pause'],
    ['chaos/kill'],
    ['chaos/kill-all'],
  ]);
  await run(['logic']);
  expect(chosen({ shard: '1/3', missing: true })).toEqual(['chaos/pause']);
});

it.each([
  [{ only: 'cha' }, '--only: no part "cha"'],
  [{ shard: '0/3' }, '--shard: "0/3" is not a shard'],
  [{ shard: '4/3' }, '--shard: "4/3" is not a shard'],
  [{ shard: '2' }, '--shard: "2" is not a shard'],
  [{ failed: true }, '--failed: these parts have not run'],
  [{ failed: true, missing: true }, '--failed: cannot be combined with --missing'],
])('refuses %j', (choice, message) => {
  expect(() => chosen(choice)).toThrow(message);
});

it('--failed selects a failed part until it passes', async () => {
  expect(await run(ALL, { 'chaos/kill': 'FAILED' })).toBe(false);
  expect(await run(['logic'])).toBe(true);
  expect(chosen({ failed: true })).toEqual(['chaos/kill']);
  await run(['chaos/kill']);
  expect(chosen({ failed: true })).toEqual([]);
});

it('an interrupted run fails, and --failed or --missing continues it', async () => {
  expect(await interruptedRun()).toBe(false);
  expect(chosen({ failed: true })).toEqual(['chaos/kill-all', 'chaos/pause']);
  expect(chosen({ missing: true })).toEqual(['chaos/kill-all', 'chaos/pause']);
});

it('an interrupted run keeps earlier passes', async () => {
  await run(ALL);
  expect(await interruptedRun()).toBe(false);
  expect(chosen({ missing: true })).toEqual([]);
});

it('a part that skipped all its tests fails no run, but is missing', async () => {
  expect(await run(ALL, { logic: 'skipped' })).toBe(true);
  expect(chosen({ missing: true })).toEqual(['logic']);
});

it('a pass outlasts a change of the changelog, but no change of the code', async () => {
  await run(ALL);
  repository.commit('CHANGELOG.md', 'text');
  expect(chosen({ missing: true })).toEqual([]);
  writeFileSync(join(checkout, 'src/a.ts'), '2');
  expect(chosen({ missing: true })).toEqual(ALL);
  repository.commit('src/a.ts', '2');
  expect(chosen({ missing: true })).toEqual(ALL);
});

it('keeps the seed of a failure for the next run, also across an interruption', async () => {
  await start().run(['chaos/pause'], async () => ({ state: 'FAILED', seed: 7 }), NEVER);
  await interruptedRun();
  expect(new PartResults('it', checkout).openSeed('chaos/pause')).toBe(7);
});

it('--list prints the last result of each part, with its commit and Node', async () => {
  await run(['logic', 'chaos/kill'], { 'chaos/kill': 'FAILED' });
  start().list(ALL.slice(0, 3));
  const where = `on ${first} with Node ${process.versions.node}`;
  expect(printed.replaceAll(/\d+ s,/g, 'N s,').split('\n')).toEqual([
    `logic           passed in N s, ${where}`,
    `chaos/kill      FAILED in N s, ${where}`,
    'chaos/kill-all  not run',
    '',
  ]);
});

describe('release:check', () => {
  let ran: string[];

  /** Parts without an outcome pass. */
  async function check(
    outcomeOf: (part: string) => Outcome | void = () => undefined,
    parts: readonly string[] = ALL,
    signal: AbortSignal = NEVER,
  ): Promise<boolean> {
    ran = [];
    printed = '';
    const runPart = async (part: string): Promise<Outcome> => {
      ran.push(part);
      return outcomeOf(part) ?? { state: 'passed' };
    };
    using clone = cloneOf(checkout);
    const results = new PartResults('release', clone.path, checkout);
    return await checkRelease(
      { all: ALL, chosen: parts, results, runPart, print: (text) => (printed += text) },
      signal,
    );
  }

  it('runs every part, and names the commit', async () => {
    expect([await check(), ran]).toEqual([true, ALL]);
    expect(printed).toContain(`release:check: 4 of 4 parts have passed on ${first}, in 0 min\n`);
  });

  it.for<Outcome>([{ state: 'FAILED' }, { state: 'skipped' }, { state: 'passed', skippedTests: 1 }])(
    'fails for %j, and then repeats only that part',
    async (outcome) => {
      expect([await check((part) => (part === 'logic' ? outcome : undefined)), ran]).toEqual([false, ALL]);
      expect([await check(), ran]).toEqual([true, ['logic']]);
    },
  );

  it('fails after an interruption, and resumes', async () => {
    const interruption = new AbortController();
    const interrupt = (part: string): void => (part === 'chaos/kill' ? interruption.abort() : undefined);
    expect(await check(interrupt, ALL, interruption.signal)).toBe(false);
    expect([await check(), ran]).toEqual([true, ALL.slice(1)]);
  });

  it('begins again after a commit of the sources, but not of the changelog', async () => {
    await check();
    repository.commit('CHANGELOG.md', 'text');
    expect([await check(), ran]).toEqual([true, []]);
    repository.commit('src/a.ts', '2');
    expect([await check(), ran]).toEqual([true, ALL]);
  });

  it('repeats a part that passed with another Node', async () => {
    await check();
    const file = join(checkout, '.test-results/release/logic.json');
    writeFileSync(file, readFileSync(file, 'utf8').replace(process.versions.node, '25.0.0'));
    expect([await check(), ran]).toEqual([true, ['logic']]);
  });

  it('counts its passes for the commit on which it began', async () => {
    await check((part) => void repository.commit('src/a.ts', part));
    expect(printed).toContain(`4 of 4 parts have passed on ${first}`);
    expect([await check(), ran]).toEqual([true, ALL]);
  });

  it('has only the files of the present commit in its clone, and removes that', () => {
    repository.commit('src/a.ts', '2');
    repository.git('checkout', '-q', '--detach', first);
    writeFileSync(join(checkout, 'leftover.js'), '');
    const clone = cloneOf(checkout);
    expect(readdirSync(clone.path).sort()).toEqual(['.git', 'src']);
    expect(readFileSync(join(clone.path, 'src/a.ts'), 'utf8')).toBe('1');
    clone[Symbol.dispose]();
    expect(existsSync(clone.path)).toBe(false);
  });

  it('with --only, shows that other parts are missing', async () => {
    expect([await check(undefined, ['logic']), ran]).toEqual([true, ['logic']]);
    expect(printed).toContain('release:check: 1 of 4 parts have passed');
  });
});
