/** Many runs: which are played, what is written after each, and what is gone on from. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { campaign, planRuns } from '../../../chaos/campaign.ts';
import { parseOptions } from '../../../chaos/options.ts';
import { Progress } from '../../../chaos/progress.ts';
import { seedOf, type RunRow } from '../../../chaos/results.ts';
import type { RunOptions, RunResult } from '../../../chaos/runner.ts';
import type { Scenario } from '../../../chaos/scenario.ts';
import { BatonError } from '../../../src/lib/errors.ts';

const folder = mkdtempSync(join(tmpdir(), 'baton-unit-campaign-'));
const file = join(folder, 'deep', 'results.json');
beforeEach(() => {
  rmSync(join(folder, 'deep'), { recursive: true, force: true });
  mkdirSync(join(folder, 'deep'));
});
afterAll(() => rmSync(folder, { recursive: true }));

const scenario = (name: string): Scenario => ({
  name,
  about: name,
  plan: {},
  play: () => Promise.reject(new Error('nobody plays here')),
});
const scenarios = ['rain', 'storm'].map(scenario);

it('with --tls, refuses a scenario that needs the ports of sandboxes, and omits it from --all', () => {
  const all = [...scenarios, { ...scenario('doors'), plan: { proxied: ['sandboxes' as const] } }];
  const plan = (...argv: string[]) =>
    planRuns(
      parseOptions(
        [...argv, '--tls'],
        all.map(({ name }) => name),
        () => 1,
      ),
      all,
    );
  expect(plan('--all').map(({ command }) => command)).toEqual(
    ['rain', 'storm'].map((name) => `npm run chaos -- --scenario ${name} --seed 1 --seeds 1 --tls`),
  );
  expect(() => plan('--scenario', 'doors')).toThrow('--tls: doors needs a port for each sandbox');
});

type Outcome = 'good' | 'bad' | Error;

/** Plays nothing: comes to this, by scenario and seed. */
async function play(
  argv: string,
  outcome: (name: string, seed: number) => Outcome,
  commit = 'abc1234',
  unchangedRuns = Infinity,
): Promise<Played> {
  const options = parseOptions(argv.split(' '), ['rain', 'storm'], () => 1);
  const played: string[] = [];
  const asked: RunOptions[] = [];
  const said: string[] = [];
  const written: number[] = [];
  const running = campaign(options, planRuns(options, scenarios), {
    run: async ({ name }, runOptions) => {
      const { seed } = runOptions;
      played.push(`${name} ${seed}`);
      asked.push(runOptions);
      const came = outcome(name, seed);
      if (came instanceof Error) throw came;
      return result(name, seed, came === 'good');
    },
    prepare: () => Promise.resolve(),
    signal: new AbortController().signal,
    commit,
    isUnchanged: () => played.length <= unchangedRuns,
    progress: new Progress(process.stderr),
    say: (line) => said.push(line),
    onRow: ({ rows }) => written.push(rows.length),
  });
  const ok = await running.catch((error: unknown) => error);
  return { ok, played, asked, said, written };
}

interface Played {
  readonly ok: unknown;
  readonly played: readonly string[];
  readonly asked: readonly RunOptions[];
  readonly said: readonly string[];
  readonly written: readonly number[];
}

function result(name: string, seed: number, ok: boolean): RunResult {
  return {
    ok,
    scenario: name,
    seed,
    wallSeconds: 2,
    keptIn: undefined,
    verdicts: { wet: { ok, what: ok ? 'dripping' : 'dry' }, windy: { ok: true, what: 'yes' } },
    faults: { cloud: 2 },
    leaderChanges: 3,
    steps: [{ drops: 7 }],
    figures: { puddles: seed },
    summary: ['it rained'],
    timeline: { binMs: 100, endMs: 200, served: [1], failed: [0], worstMs: [2], leaders: [], faults: [] },
    pictures: new Map(),
  };
}

interface Written {
  readonly [key: string]: unknown;
  readonly rows: readonly RunRow[];
}
const written = (): Written => JSON.parse(readFileSync(file, 'utf8')) as Written;

describe('many runs', () => {
  it('are each scenario with each seed, and a row each', async () => {
    const { ok, played, said } = await play(`--all --seeds 2 --json ${file}`, () => 'good');
    expect(ok).toBe(true);
    expect(played).toEqual(['rain 1', 'rain 2', 'storm 1', 'storm 2']);
    const { rows, ...all } = written();
    expect(all).toEqual({
      ok: true,
      planned: 4,
      runs: 4,
      failed: 0,
      faults: { cloud: 8 },
      leaderChanges: 12,
      wallSeconds: 8,
    });
    expect(rows[1]).toEqual({
      scenario: 'rain',
      seed: 2,
      ok: true,
      verdicts: { wet: { ok: true, what: 'dripping' }, windy: { ok: true, what: 'yes' } },
      faults: { cloud: 2 },
      leaderChanges: 3,
      wallSeconds: 2,
      command: 'npm run chaos -- --scenario rain --seed 2 --seeds 1',
      commit: 'abc1234',
      puddles: 2,
      steps: [{ drops: 7 }],
      pictures: [],
      timeline: result('rain', 2, true).timeline,
    });
    expect(said.at(-1)).toBe('4 of 4 runs passed');
  });

  it('go on after one that is bad, and one that broke; all are told with their commands', async () => {
    const broken = new BatonError('unavailable', 'no cloud', { hint: 'look up' });
    const { ok, played, said } = await play(`--all --seeds 2 --json ${file}`, (name, seed) =>
      name === 'storm' ? 'good' : seed === 1 ? 'bad' : broken,
    );
    expect(ok).toBe(false);
    expect(played).toHaveLength(4);
    const { rows, ...all } = written();
    expect(all).toMatchObject({ ok: false, runs: 4, failed: 2 });
    expect(rows[0]).toMatchObject({ ok: false, verdicts: { wet: { ok: false, what: 'dry' } } });
    expect(rows[1]).toMatchObject({
      ok: false,
      verdicts: { run: { what: 'no cloud — look up' } },
      faults: {},
    });
    expect(said).toContain('  ✗ wet: dry');
    expect(said.slice(-3)).toEqual([
      '2 of 4 runs passed',
      '✗ npm run chaos -- --scenario rain --seed 1 --seeds 1',
      '✗ npm run chaos -- --scenario rain --seed 2 --seeds 1',
    ]);
  });

  it('are written after each, and an interruption leaves what was played', async () => {
    const { ok, written: after } = await play(`--all --seeds 2 --json ${file}`, (name) =>
      name === 'rain' ? 'good' : new BatonError('canceled', 'enough'),
    );
    expect(ok).toMatchObject({ code: 'canceled' });
    expect(after).toEqual([1, 2]);
    expect(written()).toMatchObject({ ok: false, planned: 4, runs: 2, failed: 0 });
    expect(readdirSync(join(folder, 'deep'))).toEqual(['results.json']);
  });

  it('each have a directory of their own', async () => {
    const { asked } = await play('--all --dir there --minutes 2', () => 'good');
    expect(asked.map(({ directory }) => directory)).toEqual(['there/rain-1', 'there/storm-1']);
    expect(asked[0]).toMatchObject({ faultsMs: 120_000, count: undefined, isShort: false });
  });

  it('are not begun when one of their directories is in use', async () => {
    const there = join(folder, 'deep', 'runs');
    mkdirSync(join(there, 'storm-2', 'r1'), { recursive: true });
    const { ok, played } = await play(`--all --seeds 2 --dir ${there}`, () => 'good');
    expect(ok).toMatchObject({
      code: 'already-exists',
      message: expect.stringContaining('storm-2') as string,
    });
    expect(played).toEqual([]);
  });
});

describe('a single run', () => {
  it('tells everything', async () => {
    const { said } = await play('--scenario rain --dir there', () => 'good');
    expect(said).toEqual([
      '3 leader changes in 2 s; faults {"cloud":2}',
      'it rained',
      '✓ wet: dripping',
      '✓ windy: yes',
    ]);
  });

  it('whose results have no place are not begun', async () => {
    const nowhere = join(folder, 'none', 'results.json');
    const { ok, played } = await play(`--scenario rain --json ${nowhere}`, () => 'good');
    expect(ok).toMatchObject({ code: 'invalid-argument', fields: { path: '--json' } });
    expect(played).toEqual([]);
    expect(existsSync(join(folder, 'none'))).toBe(false);
  });

  it('on a directory that is in use is wrong usage, and nothing is played', async () => {
    const { ok, played } = await play(`--scenario rain --dir ${folder}`, () => 'good');
    expect(ok).toMatchObject({ code: 'already-exists', fields: { path: '--dir' } });
    expect(played).toEqual([]);
  });
});

describe('resuming', () => {
  const [begin, resume] = [`--all --seeds 2 --json ${file}`, `--all --seeds 2 --resume --json ${file}`];

  it('plays what is missing and what was not good, and keeps the rest', async () => {
    await play(begin, (name, seed) =>
      name === 'rain' ? (seed === 1 ? 'bad' : 'good') : new BatonError('canceled', 'enough'),
    );
    const { ok, played, said } = await play(resume, () => 'good');
    expect(played).toEqual(['rain 1', 'storm 1', 'storm 2']);
    expect(ok).toBe(true);
    expect(said[0]).toBe('1 of 4 runs passed earlier');
    expect(written()).toMatchObject({ ok: true, planned: 4, runs: 4, failed: 0 });
    expect(written().rows.map(({ scenario: name, seed }) => `${name} ${seed}`)).toEqual([
      'rain 1',
      'rain 2',
      'storm 1',
      'storm 2',
    ]);
  });

  it('has nothing to do when all are good but to tell of them', async () => {
    await play(begin, () => 'good');
    const { ok, played, written: told } = await play(resume, () => 'bad');
    expect([ok, played, told]).toEqual([true, [], [4]]);
  });

  it('plays again what other code came to; runs that were not asked for stay', async () => {
    await play(`--scenario rain --seed 9 --json ${file}`, () => 'good');
    for (const [then, now] of [
      ['abc1234', 'def5678'],
      ['abc1234-dirty-0123456789ab', 'abc1234-dirty-123456789abc'],
    ]) {
      await play(resume, () => 'good', then);
      const { ok, played, said } = await play(resume, () => 'good', now);
      expect([ok, played.length]).toEqual([true, 4]);
      expect(said[0]).toBe('4 runs passed on different code and will be repeated');
      expect(written()).toMatchObject({ ok: true, planned: 4, runs: 5 });
    }
  });

  it('plays again what was played after the sources changed', async () => {
    const { ok, said } = await play(resume, () => 'good', 'abc1234', 3);
    expect([ok, said.at(-2)]).toEqual([
      true,
      '  the source code changed during the campaign; --resume repeats this run',
    ]);
    expect((await play(resume, () => 'good')).played).toEqual(['storm 2']);
  });

  it('leaves the directory of an earlier try where it is', async () => {
    const there = join(folder, 'deep', 'runs');
    for (const name of ['rain-1', 'rain-1-2', 'storm-1']) mkdirSync(join(there, name), { recursive: true });
    for (const name of ['rain-1', 'rain-1-2']) writeFileSync(join(there, name, 'log'), '');
    const { asked } = await play(`--all --dir ${there}/ --resume --json ${file}`, () => 'good');
    expect(asked.map(({ directory }) => directory)).toEqual([
      join(there, 'rain-1-3'),
      join(there, 'storm-1'),
    ]);
    const single = await play(
      `--scenario rain --dir ${there}/ --resume --json ${file}`,
      () => 'good',
      'def5678',
    );
    expect(single.asked.map(({ directory }) => directory)).toEqual([`${there}-2`]);
  });

  it('begins where there is no file yet; without it the file is written anew', async () => {
    expect((await play(resume, () => 'good')).played).toHaveLength(4);
    expect((await play(begin, () => 'good')).played).toHaveLength(4);
  });

  it('tells of what is asked for now, also when nothing is left to play', async () => {
    await play(begin, (name) => (name === 'rain' ? 'bad' : 'good'));
    expect(written()).toMatchObject({ ok: false, failed: 2 });
    const { ok, played } = await play(`--scenario storm --seeds 2 --resume --json ${file}`, () => 'bad');
    expect([ok, played]).toEqual([true, []]);
    expect(written()).toMatchObject({ ok: true, planned: 2, runs: 4, failed: 0 });
  });

  it('keeps the seed that was drawn, and asks which where there were several', async () => {
    await play(`--all --seed 7 --json ${file}`, () => 'good');
    expect(seedOf(file)).toBe(7);
    expect(seedOf(join(folder, 'none.json'))).toBeUndefined();
    await play(begin, () => 'good');
    expect(() => seedOf(file)).toThrow(/^--seed: missing/);
  });

  it('takes a run that was asked for less as another run', async () => {
    await play(`--scenario rain --seeds 1 --json ${file}`, () => 'good');
    const longer = `--scenario rain --seed 1 --minutes 3 --resume --json ${file}`;
    expect((await play(longer, () => 'good')).played).toEqual(['rain 1']);
    expect(written().rows).toHaveLength(2);
  });

  it.each([
    ['not JSON', 'is not a results file'],
    ['{"rows": [{"scenario": "rain"}]}', 'rows.0.seed'],
    ['[]', 'is not a results file'],
  ])('from %s is refused, and the file is left alone', async (text, message) => {
    await play(begin, () => 'good');
    writeFileSync(file, text);
    const { ok, played } = await play(resume, () => 'good');
    expect(ok).toMatchObject({ code: 'invalid-argument', fields: { path: '--json' } });
    expect((ok as Error).message).toContain(message);
    expect(played).toEqual([]);
    expect(readFileSync(file, 'utf8')).toBe(text);
  });
});
