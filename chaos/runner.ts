/** One run: starts a cluster, runs a scenario on it, collects the verdicts, and stops everything. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { systemClock } from '../src/os/clock.ts';
import { BatonError, isBatonError } from '../src/lib/errors.ts';
import { prng } from '../src/lib/prng.ts';
import { sleep } from '../src/lib/waiting.ts';
import { playApart } from './hosts/apart.ts';
import { killLeftovers } from './leftovers.ts';
import { Toxiproxy } from './network/toxiproxy.ts';
import type { AnyScenario, ScenarioOptions, ScenarioResult } from './scenario.ts';
import { stageDefaults } from './stage-plan.ts';
import { Stage } from './stage.ts';
import type { Verdict } from './verifiers/verdict.ts';

const HEAR_SIGNAL_MS = 50;

export interface RunOptions extends ScenarioOptions {
  readonly tls?: boolean;
  /** Undefined: a temporary one, removed when all went well, or after an interruption. */
  readonly directory: string | undefined;
}

export interface RunResult extends ScenarioResult {
  readonly ok: boolean;
  readonly scenario: string;
  readonly seed: number;
  readonly wallSeconds: number;
  /** Where logs and disks are kept; undefined: they were removed. */
  readonly keptIn: string | undefined;
}

/**
 * @param signal ends the run early; its processes are stopped all the same
 * @throws BatonError `canceled` after an interruption, and the error of a cluster that does not start
 */
export async function run(
  scenario: AnyScenario,
  options: RunOptions,
  signal: AbortSignal,
  progress: (line: string) => void,
): Promise<RunResult> {
  const beganMs = performance.now();
  const isTemporary = options.directory === undefined;
  const directory = resolve(options.directory ?? mkdtempSync(join(tmpdir(), 'baton-chaos-')));
  // Checked before anything that needs a clean-up: an existing cluster must not be stopped.
  demandUnused(directory);
  mkdirSync(directory, { recursive: true });
  let stage: Stage | undefined;
  let played: ScenarioResult | undefined;
  let left: string[] = [];
  try {
    if ('playOnHosts' in scenario) {
      played = await playApart({ scenario: scenario.name, options, directory }, signal, progress);
    } else {
      const plan = { ...stageDefaults, tls: options.tls === true, ...scenario.plan };
      stage = await Stage.create(directory, plan, signal, progress);
      await stage.startAll(progress);
      const random = prng(options.seed);
      played = await scenario.play({ stage, options, random, progress });
    }
  } catch (error) {
    // An interruption also ends child processes, so another error may arrive before the signal.
    await sleep(systemClock, HEAR_SIGNAL_MS);
    if (isBatonError(error, 'canceled')) throw error;
    if (signal.aborted) throw new BatonError('canceled', 'the run was interrupted', { cause: error });
    throw isInUse(directory) ? pointingTo(directory, error) : error;
  } finally {
    progress('stopping the cluster …');
    await stage?.close();
    await Toxiproxy.stop(directory);
    left = await killLeftovers(directory);
    if (played === undefined && left.length > 0)
      progress(`still running, in ${directory}: ${left.join('; ')}`);
    else if (played === undefined && isTemporary && (signal.aborted || !isInUse(directory)))
      rmSync(directory, { recursive: true, force: true });
  }
  const processes: Verdict = played.verdicts['processes'] ?? {
    ok: left.length === 0,
    what: left.join('; ') || 'none left',
  };
  const verdicts = { ...played.verdicts, processes };
  const ok = Object.values(verdicts).every((verdict) => verdict.ok);
  if (ok && isTemporary) rmSync(directory, { recursive: true, force: true });
  return {
    ...played,
    ok,
    scenario: scenario.name,
    seed: options.seed,
    verdicts,
    wallSeconds: Math.round((performance.now() - beganMs) / 100) / 10,
    keptIn: ok && isTemporary ? undefined : directory,
  };
}

/** The error that ended a run early, and where its logs are. */
function pointingTo(directory: string, error: unknown): BatonError {
  const kept = `logs and disks are in ${directory}`;
  if (!isBatonError(error))
    return new BatonError('internal', 'the run aborted', { hint: kept, cause: error });
  const { code, message, fields, hint, cause } = error;
  return new BatonError(code, message, {
    fields,
    hint: hint === undefined ? kept : `${hint}; ${kept}`,
    cause,
  });
}

/** The directory is not empty: it has a cluster, or files of an earlier run. */
export function isInUse(directory: string): boolean {
  const found = statSync(directory, { throwIfNoEntry: false });
  return found !== undefined && (!found.isDirectory() || readdirSync(directory).length > 0);
}

/** @throws BatonError `already-exists` that names `--dir` */
export function demandUnused(directory: string): void {
  if (!isInUse(directory)) return;
  throw new BatonError('already-exists', `--dir: ${directory} is not an empty directory`, {
    fields: { path: '--dir' },
    hint: 'choose an empty or new directory',
  });
}
