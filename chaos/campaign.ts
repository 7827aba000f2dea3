/**
 * Many runs, one after the other: each scenario with each seed. A run that fails is recorded in its row, and
 * the next one begins.
 */
import { writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { BatonError, explain, isBatonError } from '../src/lib/errors.ts';
import { commandOf, type ChaosOptions } from './options.ts';
import type { Progress } from './progress.ts';
import { makeDirectory, Results, type RunRow } from './results.ts';
import { demandUnused, isInUse, type run, type RunOptions, type RunResult } from './runner.ts';
import type { AnyScenario } from './scenario.ts';

const MS_PER_MINUTE = 60_000;
/** The code is not committed (cluster/commit.ts). */
const UNKNOWN_CODE = 'unknown';
const RESUME = 'repeat the command with --resume to run the rest';

export interface Planned {
  readonly scenario: AnyScenario;
  readonly seed: number;
  readonly command: string;
}

/** All seeds of a scenario before the next scenario. */
export function planRuns(options: ChaosOptions, scenarios: readonly AnyScenario[]): Planned[] {
  const named = scenarios.filter(({ name }) => options.scenarios.includes(name));
  // With TLS, a sandbox has no port of its own that a proxy could break.
  const unfit = named.filter(({ plan }) => options.tls && plan?.proxied?.includes('sandboxes') === true);
  if (unfit.length > 0 && named.length < scenarios.length)
    throw new BatonError('invalid-argument', `--tls: ${unfit[0]?.name} needs a port for each sandbox`, {
      fields: { path: '--tls' },
      hint: 'run it without --tls',
    });
  return named
    .filter((scenario) => !unfit.includes(scenario))
    .flatMap((scenario) =>
      options.seeds.map((seed) => ({ scenario, seed, command: commandOf(options, scenario.name, seed) })),
    );
}

export interface CampaignWorld {
  readonly signal: AbortSignal;
  readonly progress: Progress;
  /** Identifies the code under test (cluster/commit.ts). */
  readonly commit: string;
  /** Whether the sources are unchanged: each run builds the processes from them. */
  readonly isUnchanged: () => boolean;
  /** Installs what every scenario needs. */
  readonly prepare: (progress: (line: string) => void) => Promise<void>;
  /** One run (runner.ts). */
  readonly run: typeof run;
  /** Lines for people: the result of each run. */
  readonly say: (line: string) => void;
  /** After each run. */
  readonly onRow: (results: Results) => void;
}

/**
 * @returns true when every planned run is good, those of the resumed file included
 * @throws BatonError `canceled` after an interruption, after everything is stopped and the results so far are
 *   written
 */
export async function campaign(
  options: ChaosOptions,
  plan: readonly Planned[],
  world: CampaignWorld,
): Promise<boolean> {
  const results = Results.open(
    options.json,
    plan.map(({ command }) => command),
    options.isResumed,
    world.commit,
  );
  const due = plan.filter(({ command }) => !results.isGood(command));
  for (const planned of due) {
    const directory = placeOf(options, plan, planned);
    if (directory !== undefined) demandUnused(directory);
  }
  if (due.length < plan.length)
    world.say(`${plan.length - due.length} of ${plan.length} runs passed earlier`);
  if (results.outdated > 0)
    world.say(`${results.outdated} runs passed on different code and will be repeated`);
  if (due.length === 0) {
    // The sums cover the runs of this command, the page all runs of the file.
    results.write();
    world.onRow(results);
  } else {
    await prepared('no scenario can run', world.prepare, world);
    for (const { name, prepare } of new Set(due.map(({ scenario }) => scenario)))
      if (prepare !== undefined) await prepared(`${name} cannot run`, prepare, world);
  }
  for (const planned of due) {
    const { progress } = world;
    const place = plan.indexOf(planned) + 1;
    progress.prefix =
      plan.length === 1 ? '' : `[${place}/${plan.length}] ${planned.scenario.name} ${planned.seed}  `;
    const directory = placeOf(options, plan, planned);
    const row = await playOne({ ...options, directory }, planned, plan.length > 1, world);
    results.add(row);
    world.onRow(results);
  }
  if (plan.length > 1) tellAll(plan, results, world);
  return results.ok;
}

/** Installs everything before the first run. An interruption does not wait for it. */
async function prepared(
  otherwise: string,
  prepare: CampaignWorld['prepare'],
  { signal, say }: CampaignWorld,
): Promise<void> {
  const over = new AbortController();
  const interrupted = new Promise<never>((_, reject) => {
    const stop = (): void => reject(new BatonError('canceled', 'interrupted before the first run'));
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop, { once: true, signal: over.signal });
  });
  try {
    await Promise.race([prepare(say), interrupted]);
  } catch (error) {
    if (!isBatonError(error) || error.code === 'canceled') throw error;
    const { code, fields, hint } = error;
    throw new BatonError(code, `${otherwise}: ${explain(error)}`, {
      fields,
      ...(hint === undefined ? {} : { hint }),
    });
  } finally {
    over.abort();
  }
}

async function playOne(
  options: ChaosOptions,
  { scenario, seed, command }: Planned,
  isMany: boolean,
  world: CampaignWorld,
): Promise<RunRow> {
  const { run, signal, progress, say } = world;
  const beganMs = performance.now();
  const { count, minutes, isShort, json } = options;
  const asked: RunOptions = {
    seed,
    count,
    faultsMs: minutes === undefined ? undefined : minutes * MS_PER_MINUTE,
    isShort,
    only: options.only,
    tls: options.tls,
    directory: options.directory,
  };
  try {
    const result = await run(scenario, asked, signal, progress.show);
    progress.end();
    for (const line of tellRun(result, isMany)) say(line);
    const isUnchanged = world.isUnchanged();
    if (!isUnchanged) say('  the source code changed during the campaign; --resume repeats this run');
    const commit = isUnchanged ? world.commit : UNKNOWN_CODE;
    return rowOf(result, command, commit, drawPictures(result, options, say));
  } catch (error) {
    progress.end();
    if (isUsage(error)) throw error;
    if (isBatonError(error, 'canceled'))
      throw new BatonError('canceled', error.message, json === undefined ? {} : { hint: RESUME });
    const hint = isBatonError(error) && error.hint !== undefined ? ` — ${error.hint}` : '';
    const what = `${explain(error)}${hint}`;
    say(`✗ ${scenario.name} ${seed}: the run aborted: ${what}`);
    const wallSeconds = Math.round((performance.now() - beganMs) / 100) / 10;
    const verdicts = { run: { ok: false, what } };
    return {
      scenario: scenario.name,
      seed,
      ok: false,
      verdicts,
      faults: {},
      leaderChanges: 0,
      wallSeconds,
      command,
      commit: world.commit,
    };
  }
}

/**
 * A run's directory: below `--dir` if there are many runs. Files of an earlier attempt are kept.
 * @returns undefined: a temporary one
 */
function placeOf(
  { directory, isResumed }: ChaosOptions,
  { length }: readonly Planned[],
  { scenario, seed }: Planned,
): string | undefined {
  if (directory === undefined) return undefined;
  const first = join(directory, length > 1 ? `${scenario.name}-${seed}` : '').replace(/(.)\/$/, '$1');
  let place = first;
  for (let n = 2; isResumed && isInUse(place); n++) place = `${first}-${n}`;
  return place;
}

/** The usage is wrong, not the run. */
export function isUsage(error: unknown): boolean {
  if (!isBatonError(error)) return false;
  const { path } = error.fields;
  return typeof path === 'string' && (path === 'flags' || path.startsWith('--'));
}

function rowOf(result: RunResult, command: string, commit: string, pictures: readonly string[]): RunRow {
  const { scenario, seed, ok, verdicts, faults, leaderChanges, wallSeconds } = result;
  const { figures, steps, timeline, keptIn } = result;
  const own = {
    ...figures,
    ...(steps === undefined ? {} : { steps }),
    ...(keptIn === undefined ? {} : { keptIn }),
  };
  return {
    scenario,
    seed,
    ok,
    verdicts,
    faults,
    leaderChanges,
    wallSeconds,
    command,
    commit,
    ...own,
    pictures,
    timeline,
  };
}

/** Prints a single run in full; of many, a line each and what was wrong. */
function tellRun({ scenario, seed, ok, ...result }: RunResult, isMany: boolean): string[] {
  const { leaderChanges, faults, verdicts, summary, wallSeconds, keptIn } = result;
  const came = `${leaderChanges} leader changes in ${wallSeconds} s; faults ${JSON.stringify(faults)}`;
  return [
    isMany ? `${ok ? '✓' : '✗'} ${scenario} ${seed}: ${came}` : came,
    ...(isMany && ok ? [] : summary),
    ...Object.entries(verdicts)
      .filter((verdict) => !isMany || !verdict[1].ok)
      .map(([name, verdict]) => `${isMany ? '  ' : ''}${verdict.ok ? '✓' : '✗'} ${name}: ${verdict.what}`),
    ...(keptIn === undefined ? [] : [`logs and disks are in ${keptIn}`]),
  ];
}

function tellAll(plan: readonly Planned[], results: Results, { say }: CampaignWorld): void {
  const failed = plan.filter(({ command }) => !results.isGood(command));
  say(`${plan.length - failed.length} of ${plan.length} runs passed`);
  for (const { command } of failed) say(`✗ ${command}`);
}

/** Writes a run's pictures. @returns their paths */
function drawPictures(
  { pictures, scenario, seed }: RunResult,
  { json, report }: ChaosOptions,
  say: (line: string) => void,
): string[] {
  const folder = resolve(report ?? (json === undefined ? '.' : dirname(json)));
  if (pictures.size > 0) makeDirectory('--report', folder);
  return [...pictures].map(([name, svg]) => {
    const path = join(folder, `chaos-${scenario}-${seed}-${name}.svg`);
    writeFileSync(path, svg);
    say(`diagram written to ${path}`);
    return path;
  });
}
