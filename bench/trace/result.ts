/** What a replay comes to. */
import { distribution, median, round, type Distribution } from '../lib/figures.ts';
import type { Call, Replay } from './replay.ts';
import type { TracedFunction } from './trace.ts';

export const INVOCATIONS = ['warm', 'cold'] as const;

export interface TraceRow {
  readonly invocations: (typeof INVOCATIONS)[number];
  /** End-to-end latency without the execution time. */
  readonly schedulingMs: Distribution;
  /** The same: of each function the median. */
  readonly functionSchedulingMs: Distribution;
  /** End-to-end latency over execution time. */
  readonly slowdown: Distribution;
}

/** One row's samples, for the picture. */
export interface Samples {
  readonly schedulingMs: readonly number[];
  readonly functionSchedulingMs: readonly number[];
  readonly slowdown: readonly number[];
}

export interface TraceTotals {
  readonly functions: number;
  readonly sent: number;
  readonly failed: number;
  /**
   * Each function's mean scheduling latency, warm and cold together: the measure of Dirigent's paper
   * (plot_azure_500.py of its artifact).
   */
  readonly perFunctionSchedulingMs: Distribution;
  /** Due in a second. */
  readonly perSecond: number;
  /** From the due time to the sending: the load generator's own delay, which no latency includes. */
  readonly sentLateMs: Distribution;
}

export function samplesOf(calls: readonly Call[], invocations: TraceRow['invocations']): Samples {
  const own = calls.filter(({ failure, isCold }) => failure === '' && isCold === (invocations === 'cold'));
  return {
    schedulingMs: own.map(schedulingMs),
    functionSchedulingMs: latenciesByFunction(own).map(median),
    slowdown: own.map(({ tookMs, busyMs }) => tookMs / busyMs),
  };
}

const schedulingMs = ({ tookMs, busyMs }: Call): number => tookMs - busyMs;

function latenciesByFunction(calls: readonly Call[]): number[][] {
  const byFunction = new Map<TracedFunction, number[]>();
  for (const call of calls) {
    const latencies = byFunction.get(call.function) ?? [];
    byFunction.set(call.function, latencies);
    latencies.push(schedulingMs(call));
  }
  return [...byFunction.values()];
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

export function traceRow(invocations: TraceRow['invocations'], samples: Samples): TraceRow {
  return {
    invocations,
    schedulingMs: distribution(samples.schedulingMs),
    functionSchedulingMs: distribution(samples.functionSchedulingMs),
    slowdown: distribution(samples.slowdown),
  };
}

export function totalsOf({ calls, lateMs }: Pick<Replay, 'calls' | 'lateMs'>, lastsMs: number): TraceTotals {
  return {
    functions: new Set(calls.map((call) => call.function)).size,
    sent: calls.length,
    failed: calls.filter(({ failure }) => failure !== '').length,
    perFunctionSchedulingMs: distribution(
      latenciesByFunction(calls.filter(({ failure }) => failure === '')).map(mean),
    ),
    perSecond: round((calls.length / lastsMs) * 1_000),
    sentLateMs: distribution(lateMs),
  };
}
