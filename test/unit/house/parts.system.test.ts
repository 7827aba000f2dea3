/** How test:long, test:deploy and release:check select parts, and which results count. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { PASSES_FILE } from '../../../cluster/commit.ts';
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
  [{ since: 'HEAD' }, '--since: needs --missing'],
  [{ since: 'abcdef0', missing: true }, '--since: "abcdef0" is not in the history'],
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

it('--since accepts the passes from a commit on, but none of uncommitted code', async () => {
  await run(['logic']);
  const candidate = repository.commit('src/a.ts', '2');
  await run(['chaos/kill']);
  writeFileSync(join(checkout, 'src/a.ts'), 'experiment');
  await run(['chaos/kill-all']);
  repository.commit('src/a.ts', '3');
  await run(['chaos/pause']);
  expect(chosen({ missing: true, since: candidate })).toEqual(['logic', 'chaos/kill-all']);
});

it('accepts the passes from a version’s candidate on, until the next version begins', async () => {
  await run(['logic']);
  const commit = repository.commit('package.json', '{ "version": "0.1.0" }');
  await run(ALL.slice(1));
  repository.commit('test/release/candidate.json', JSON.stringify({ version: '0.1.0', commit }));
  repository.commit('src/a.ts', 'a fix');
  expect(chosen({ missing: true })).toEqual(['logic']);
  expect(chosen({ missing: true, since: 'HEAD' })).toEqual(ALL);
  repository.commit('package.json', '{ "version": "0.2.0" }');
  expect(chosen({ missing: true })).toEqual(ALL);
});

it('refuses a candidate that the history lacks, as in a shallow clone', () => {
  repository.commit('package.json', '{ "version": "0.1.0" }');
  repository.commit('test/release/candidate.json', '{ "version": "0.1.0", "commit": "abcdef12" }');
  expect(() => chosen({ missing: true })).toThrow(
    /"abcdef12" is not in the history .* git fetch --unshallow/,
  );
  expect(chosen({})).toEqual(ALL);
});

it.for(['<<<<<<< HEAD', '{"it/logic": {}}', '{"it/logic": {"commit": "HEAD", "node": "24", "at": "2027"}}'])(
  'refuses the passes %s before it runs a part',
  (text) => {
    repository.commit(PASSES_FILE, text);
    expect(() => chosen({})).toThrow(`cannot read ${PASSES_FILE} — resolve its merge conflict`);
  },
);

/** Commits the runner's file, and continues in a clone. */
function cloneWithPasses(): void {
  repository.git('add', PASSES_FILE);
  repository.git('commit', '-qm', 'results');
  const clone = mkdtempSync(join(tmpdir(), 'baton-parts-'));
  repository.git('clone', '-q', '.', clone);
  rmSync(checkout, { recursive: true });
  checkout = clone;
  repository = repositoryIn(clone);
}

it('a fresh clone has the passes, and adds its own without making the code dirty', async () => {
  await run(ALL.slice(0, 2));
  cloneWithPasses();
  expect(chosen({ missing: true })).toEqual(ALL.slice(2));
  await run(ALL.slice(2));
  cloneWithPasses();
  expect(chosen({ missing: true })).toEqual([]);
});

it('a failure removes a pass from the repository, and a run of uncommitted code changes nothing there', async () => {
  await run(ALL);
  await run(['logic'], { logic: 'FAILED' });
  writeFileSync(join(checkout, 'src/a.ts'), 'experiment');
  await run(ALL, { 'chaos/kill': 'FAILED' });
  cloneWithPasses();
  expect(chosen({ missing: true })).toEqual(['logic']);
});

it('keeps the seed of a failure for the next run, also across an interruption', async () => {
  await start().run(['chaos/pause'], async () => ({ state: 'FAILED', seed: 7 }), NEVER);
  await interruptedRun();
  expect(new PartResults('it', checkout).openSeed('chaos/pause')).toBe(7);
});

it('shows how much has changed since a result', async () => {
  await run(['logic']);
  repository.commit('src/b.ts', '1\n2\n');
  cloneWithPasses();
  start().list(['logic']);
  expect(printed).toContain('; since then 1 commit, 1 file changed, 2 insertions(+)\n');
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
