/**
 * The format of the Azure Functions trace of 2019: a file is a day, a row a function, with its invocations in
 * each minute. Other files have percentiles of its execution time, and of the memory of its application or of
 * itself.
 *
 * The trace does not say when in a minute an invocation began, and how long each one took: both are drawn,
 * with the given seed. Only the invocations of a timer are evenly spaced, from the beginning of the minute.
 */
import { BatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { CsvFile, type CsvRow } from './csv.ts';
import {
  byStart,
  type Invocation,
  type Pick,
  type Trace,
  type TracedFunction,
  type Window,
} from './trace.ts';

export interface DayFiles {
  readonly invocations: readonly string[];
  readonly durations: readonly string[];
  readonly memory: readonly string[];
}

const MINUTE_MS = 60_000;
const APP = ['HashOwner', 'HashApp'] as const;
const FUNCTION = [...APP, 'HashFunction'] as const;
const MEMORY = 'AverageAllocatedMb';
/** Shares of the invocations, and the column that says how long they take at most, in milliseconds. */
const DURATIONS = [0, 1, 25, 50, 75, 99, 100].map((percent) => ({
  share: percent / 100,
  column: `percentile_Average_${percent}`,
}));

/** What the files say of a function. */
interface Counted {
  readonly percentiles: readonly number[];
  readonly isTimer: boolean;
  readonly minutes: { readonly beganMs: number; readonly count: number }[];
}

/** Functions whose execution time is not in the files are left out, and `say` tells how many. */
export async function readDays(
  files: DayFiles,
  window: Window,
  random: Prng,
  pick: Pick,
  say: (line: string) => void,
): Promise<Trace> {
  const counted = await readCounts(files, window, say);
  const sum = ({ minutes }: Counted): number => minutes.reduce((all, { count }) => all + count, 0);
  const counts = new Map([...counted].map(([fn, found]) => [fn, sum(found)]));
  return [...pick(counts)]
    .flatMap((fn) => invocationsOf(fn, counted.get(fn), random.fork(fn.name)))
    .filter(({ startMs }) => startMs < window.lastsMs)
    .sort(byStart);
}

function invocationsOf(fn: TracedFunction, counted: Counted | undefined, random: Prng): Invocation[] {
  const { percentiles = [], minutes = [], isTimer = false } = counted ?? {};
  return minutes.flatMap(({ beganMs, count }) =>
    Array.from({ length: count }, (_, i) => ({
      function: fn,
      startMs: beganMs + (isTimer ? i / count : random.float()) * MINUTE_MS,
      busyMs: durationAt(percentiles, random.float()),
    })),
  );
}

/** Of the functions that are called in the window. */
async function readCounts(
  files: DayFiles,
  { fromMs, lastsMs }: Window,
  say: (line: string) => void,
): Promise<ReadonlyMap<TracedFunction, Counted>> {
  const durations = await readDurations(files.durations);
  const memory = await readMemory(files.memory);
  const functions = new Map<string, TracedFunction>();
  const counted = new Map<TracedFunction, Counted>();
  const unknown = new Set<string>();
  let dayMs = 0;
  for (const path of files.invocations) {
    const file = await CsvFile.open(path, FUNCTION);
    const minutes = minutesOf(path, file).map((column, i) => ({
      column,
      beganMs: dayMs + i * MINUTE_MS - fromMs,
    }));
    dayMs += minutes.length * MINUTE_MS;
    const asked = minutes.filter(({ beganMs }) => beganMs >= 0 && beganMs < lastsMs);
    if (asked.length === 0) continue;
    for await (const row of file.rows()) {
      const called = asked
        .map(({ column, beganMs }) => ({ beganMs, count: Math.round(row.number(column)) }))
        .filter(({ count }) => count > 0);
      if (called.length === 0) continue;
      const name = nameOf(row, FUNCTION);
      const percentiles = durations.get(name);
      if (percentiles === undefined) {
        unknown.add(name);
        continue;
      }
      const fn = functions.get(name) ?? { name, memoryMiB: memory.get(name) ?? memory.get(nameOf(row, APP)) };
      functions.set(name, fn);
      const isTimer = file.columns.includes('trigger') && row.text('Trigger') === 'timer';
      counted.set(fn, { percentiles, isTimer, minutes: [...(counted.get(fn)?.minutes ?? []), ...called] });
    }
  }
  if (unknown.size > 0) say(`functions skipped because no file has their execution time: ${unknown.size}`);
  return counted;
}

function minutesOf(path: string, { columns }: CsvFile): readonly string[] {
  const minutes = columns.filter((name) => /^\d+$/.test(name));
  if (minutes.length > 0) return minutes;
  throw new BatonError('invalid-argument', `${path}, line 1, column 1: no column is a minute of the day`);
}

async function readDurations(paths: readonly string[]): Promise<ReadonlyMap<string, readonly number[]>> {
  const columns = DURATIONS.map(({ column }) => column);
  return readFirst(paths, [...FUNCTION, ...columns], (row) => columns.map((column) => row.number(column)));
}

async function readMemory(paths: readonly string[]): Promise<ReadonlyMap<string, number>> {
  return readFirst(paths, [...APP, MEMORY], (row) => row.number(MEMORY));
}

/**
 * By function, or by application where there is no column of functions. Of several days the first that knows
 * it counts.
 */
async function readFirst<T>(
  paths: readonly string[],
  needed: readonly string[],
  valueOf: (row: CsvRow) => T,
): Promise<ReadonlyMap<string, T>> {
  const all = new Map<string, T>();
  for (const path of paths) {
    const file = await CsvFile.open(path, needed);
    const key = file.columns.includes('hashfunction') ? FUNCTION : APP;
    for await (const row of file.rows()) {
      const name = nameOf(row, key);
      if (!all.has(name)) all.set(name, valueOf(row));
    }
  }
  return all;
}

const nameOf = (row: CsvRow, columns: readonly string[]): string =>
  columns.map((column) => row.text(column)).join('/');

/** Between the percentiles on a straight line. */
function durationAt(percentiles: readonly number[], share: number): number {
  const above = Math.max(
    1,
    DURATIONS.findIndex((known) => known.share > share),
  );
  const [low = 0, high = 0] = percentiles.slice(above - 1, above + 1);
  const [from = 0, to = 1] = DURATIONS.slice(above - 1, above + 1).map((known) => known.share);
  return low + ((share - from) / (to - from)) * (high - low);
}
