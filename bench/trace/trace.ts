/** What is replayed: who is called when, and for how long that keeps a sandbox busy. */
import type { Prng } from '../../src/lib/prng.ts';

export interface TracedFunction {
  /** As in the trace. */
  readonly name: string;
  /** Undefined: the trace does not say. */
  readonly memoryMiB: number | undefined;
}

export interface Invocation {
  readonly function: TracedFunction;
  /** Since the beginning of what is replayed. */
  readonly startMs: number;
  readonly busyMs: number;
}

/** In order of their starts. */
export type Trace = readonly Invocation[];

/** The part of a trace that is replayed. */
export interface Window {
  readonly fromMs: number;
  readonly lastsMs: number;
}

export interface Sampling {
  /** At most so many functions; undefined: all. */
  readonly functions: number | undefined;
  /** At most so many invocations a second, on average. */
  readonly perSecond: number;
  readonly lastsMs: number;
}

/**
 * Which functions of a trace are replayed, by their numbers of invocations: decided before a reader makes
 * invocations of millions.
 */
export type Pick = (counts: ReadonlyMap<TracedFunction, number>) => ReadonlySet<TracedFunction>;

/**
 * A sample has whole functions, so that each keeps its pattern: they are taken in random order, and one whose
 * invocations would exceed the rate is left out.
 */
export function sampler({ functions, perSecond, lastsMs }: Sampling, random: Prng): Pick {
  return (counts) => {
    const taken = new Set<TracedFunction>();
    let room = (perSecond * lastsMs) / 1_000;
    for (const [fn, count] of shuffled([...counts], random)) {
      if (taken.size === functions) break;
      if (count > room) continue;
      taken.add(fn);
      room -= count;
    }
    return taken;
  };
}

export function countsOf(trace: Trace): ReadonlyMap<TracedFunction, number> {
  const counts = new Map<TracedFunction, number>();
  for (const { function: fn } of trace) counts.set(fn, (counts.get(fn) ?? 0) + 1);
  return counts;
}

function shuffled<T>(items: readonly T[], random: Prng): T[] {
  return items
    .map((item) => ({ item, at: random.float() }))
    .sort((a, b) => a.at - b.at)
    .map(({ item }) => item);
}

export const functionsOf = (trace: Trace): readonly TracedFunction[] => [
  ...new Set(trace.map((invocation) => invocation.function)),
];

export const byStart = (a: Invocation, b: Invocation): number => a.startMs - b.startMs;

/** A minute less than a function may take. */
const LONGEST_MS = 3_540_000;

/** With executions that end by `endMs`, in whole milliseconds from 1 on. */
export function endingBy(trace: Trace, endMs: number): Trace {
  return trace.map((invocation) => {
    const mostMs = Math.min(LONGEST_MS, endMs - invocation.startMs);
    return { ...invocation, busyMs: Math.max(1, Math.round(Math.min(invocation.busyMs, mostMs))) };
  });
}

export interface Needs {
  readonly sandboxes: number;
  readonly memoryMiB: number;
  /** Of an execution. */
  readonly longestMs: number;
}

/** Of a cluster: room for the most sandboxes that each function keeps busy at once. */
export function needsOf(trace: Trace, defaultMiB: number): Needs {
  let [sandboxes, memoryMiB, longestMs] = [0, 0, 0];
  const changes = new Map<TracedFunction, { atMs: number; by: number }[]>();
  for (const { function: fn, startMs, busyMs } of trace) {
    longestMs = Math.max(longestMs, busyMs);
    const own = changes.get(fn) ?? [];
    changes.set(fn, own);
    own.push({ atMs: startMs, by: 1 }, { atMs: startMs + busyMs, by: -1 });
  }
  for (const [fn, own] of changes) {
    let [busy, most] = [0, 0];
    for (const { by } of own.sort((a, b) => a.atMs - b.atMs)) most = Math.max(most, (busy += by));
    sandboxes += most;
    memoryMiB += most * (fn.memoryMiB ?? defaultMiB);
  }
  return { sandboxes, memoryMiB, longestMs };
}
