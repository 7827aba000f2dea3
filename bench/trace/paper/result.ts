/**
 * The figures of one replay of the paper's trace. All but `busiest` and `failedInWarmUp` leave out the
 * warm-up.
 */
import { distribution, round, type Distribution } from '../../lib/figures.ts';
import type { Observation } from './observer.ts';
import type { PaperCall, PaperRun } from './run.ts';

/** An invocation that has waited this long was in a queue. */
const QUEUED_MS = 1_000;
const FIRST_MINUTE_MS = 60_000;

export interface PaperSamples {
  readonly schedulingMs: readonly number[];
  /** Each function's mean: the measure of Dirigent's paper. */
  readonly perFunctionSchedulingMs: readonly number[];
}

export interface PaperRow {
  readonly release: PaperRun['release'];
  readonly invocations: number;
  readonly failed: number;
  readonly failedInWarmUp: number;
  readonly schedulingMs: Distribution;
  readonly perFunctionSchedulingMs: Distribution;
  readonly starts: number;
  /** Those that are ready. */
  readonly sandboxes: Distribution;
  /** Of all cores of the machine, with the load generator. */
  readonly cpuPercent: number;
  /** The machine's, less its use before the cluster started. */
  readonly memoryMiB: Distribution;
  /**
   * The function with the most invocations: its most sandboxes, and the end of its queue in the first minute.
   */
  readonly busiest: { readonly sandboxes: number; readonly queueEndMs: number };
}

export const mean = (values: readonly number[]): number =>
  values.reduce((sum, one) => sum + one, 0) / values.length;

export function byFunction(calls: readonly PaperCall[]): PaperCall[][] {
  const groups = new Map<string, PaperCall[]>();
  for (const call of calls) {
    const group = groups.get(call.name) ?? [];
    groups.set(call.name, group);
    group.push(call);
  }
  return [...groups.values()];
}

export function paperSamples({ calls }: PaperRun, warmUpMs: number): PaperSamples {
  const served = calls.filter(({ startMs, failure }) => startMs >= warmUpMs && failure === '');
  const latencies = (own: readonly PaperCall[]): number[] => own.map(({ schedulingMs }) => schedulingMs);
  return {
    schedulingMs: latencies(served),
    perFunctionSchedulingMs: byFunction(served).map(latencies).map(mean),
  };
}

export function paperRow(run: PaperRun, warmUpMs: number, cores: number): PaperRow {
  const { release, calls, idleMemoryMiB } = run;
  const samples = paperSamples(run, warmUpMs);
  const failures = calls.filter(({ failure }) => failure !== '');
  const failed = failures.filter(({ startMs }) => startMs >= warmUpMs).length;
  // The cluster is almost idle while the last long invocations end.
  const lastMs = calls.reduce((latest, { startMs }) => Math.max(latest, startMs), 0);
  const observations = run.observations.filter(({ atMs }) => atMs >= warmUpMs && atMs <= lastMs);
  const growthOf = (key: 'atMs' | 'starts' | 'cpuMs'): number =>
    (observations.at(-1)?.[key] ?? 0) - (observations[0]?.[key] ?? 0);
  const countOf = ({ sandboxes }: Observation): number => [...sandboxes.values()].reduce((a, b) => a + b, 0);
  return {
    release,
    invocations: samples.schedulingMs.length + failed,
    failed,
    failedInWarmUp: failures.length - failed,
    schedulingMs: distribution(samples.schedulingMs),
    perFunctionSchedulingMs: distribution(samples.perFunctionSchedulingMs),
    starts: growthOf('starts'),
    sandboxes: distribution(observations.map(countOf)),
    cpuPercent: round((100 * growthOf('cpuMs')) / Math.max(1, growthOf('atMs') * cores)),
    memoryMiB: distribution(observations.map(({ memoryMiB }) => Math.round(memoryMiB - idleMemoryMiB))),
    busiest: busiestOf(run),
  };
}

function busiestOf({ calls, observations }: PaperRun): PaperRow['busiest'] {
  const [own = []] = byFunction(calls).sort((a, b) => b.length - a.length);
  const name = own[0]?.name ?? '';
  let queueEndMs = 0;
  for (const { startMs, schedulingMs } of own)
    if (startMs < FIRST_MINUTE_MS && schedulingMs >= QUEUED_MS)
      queueEndMs = Math.max(queueEndMs, Math.round(startMs + schedulingMs));
  return {
    sandboxes: Math.max(0, ...observations.map(({ sandboxes }) => sandboxes.get(name) ?? 0)),
    queueEndMs,
  };
}
