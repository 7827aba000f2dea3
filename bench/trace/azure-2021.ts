/**
 * The format of the Azure Functions trace of 2021: a row is an invocation, with its end and its duration in
 * seconds.
 */
import { CsvFile } from './csv.ts';
import {
  byStart,
  countsOf,
  type Invocation,
  type Pick,
  type Trace,
  type TracedFunction,
  type Window,
} from './trace.ts';

const COLUMNS = ['app', 'func', 'end_timestamp', 'duration'] as const;

/** Time begins with the first invocation of all files. */
export async function readInvocations(
  paths: readonly string[],
  { fromMs, lastsMs }: Window,
  pick: Pick,
): Promise<Trace> {
  const functions = new Map<string, TracedFunction>();
  const all: Invocation[] = [];
  for (const path of paths) {
    const file = await CsvFile.open(path, COLUMNS);
    for await (const row of file.rows()) {
      const name = `${row.text('app')}/${row.text('func')}`;
      const fn = functions.get(name) ?? { name, memoryMiB: undefined };
      functions.set(name, fn);
      const busyMs = row.number('duration') * 1_000;
      all.push({ function: fn, startMs: row.number('end_timestamp') * 1_000 - busyMs, busyMs });
    }
  }
  all.sort(byStart);
  const beganMs = (all[0]?.startMs ?? 0) + fromMs;
  const asked = all.filter(({ startMs }) => startMs >= beganMs && startMs < beganMs + lastsMs);
  const taken = pick(countsOf(asked));
  return asked
    .filter((invocation) => taken.has(invocation.function))
    .map((invocation) => ({ ...invocation, startMs: invocation.startMs - beganMs }));
}
