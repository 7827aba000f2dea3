/**
 * The rules for the lines of a Procfile. They are a revision's background processes, and its release command,
 * which runs before a deployment. In a revision of 0.12 or earlier, a line for which the user has not set a
 * number of processes (a count) has one instance, and may be a one-off command. It is finished after an early
 * exit with status 0, and the function's record lists it so that it is not started again (tasks/processes.ts
 * in the leader). Later revisions give such a line a count of 0.
 *
 * The leader reads two facts from the revision key `packaging`: which lines run in bash, and which have no
 * count. They are in that key because every release of baton with background processes stores it, and because
 * a revision without these facts must run as it did before.
 */
import type { ProcfileFacts } from '../../../lib/formats.ts';
import { hashLane } from '../../../lib/lanes.ts';
import { inShell, preferringBash } from '../../../lib/text.ts';
import type { FunctionRecord, ScalingSpec } from '../function.ts';

/**
 * Returns the argv that runs a line.
 * @param name the name of a process, or `release`
 */
export function argvOf(scaling: ScalingSpec, name: string, line: string): readonly string[] {
  return inShell(isListed(scaling, 'inBash', name) ? preferringBash(line) : line);
}

/** Whether the user has given the process no count, so that it may be a one-off command. */
export function isUncounted(scaling: ScalingSpec, name: string): boolean {
  return scaling.processes?.[name]?.count === 1 && isListed(scaling, 'uncounted', name);
}

/** Returns the number that identifies a line in all revisions. An edited command is another line. */
export function lineKey({ processes }: ScalingSpec, name: string): number {
  return hashLane(`${name}: ${processes?.[name]?.command}`) >>> 0;
}

export function hasLine({ revisions }: FunctionRecord, key: number): boolean {
  return revisions.some(({ spec: { scaling } }) =>
    Object.keys(scaling.processes ?? {}).some((name) => lineKey(scaling, name) === key),
  );
}

/** Adds a finished line, and drops those that no revision has any more. */
export function withFinished({ finished = [], ...record }: FunctionRecord, key: number): FunctionRecord {
  const remaining = [...new Set([...finished, key])].filter((one) => hasLine(record, one));
  return remaining.length === 0 ? record : { ...record, finished: remaining };
}

/**
 * Returns the lines that are still finished after a revision takes all traffic. A line is no longer finished
 * if that revision lacks it, or gives it a count above zero.
 */
export function stillFinished(finished: readonly number[], scaling: ScalingSpec): readonly number[] {
  return finished.filter((key) =>
    Object.entries(scaling.processes ?? {}).some(
      ([name, { count }]) => lineKey(scaling, name) === key && (count === 0 || isUncounted(scaling, name)),
    ),
  );
}

function isListed({ packaging }: ScalingSpec, fact: keyof ProcfileFacts, name: string): boolean {
  if (packaging?.includes(fact) !== true) return false;
  try {
    const names = (JSON.parse(packaging) as ProcfileFacts)[fact];
    return Array.isArray(names) && names.includes(name);
  } catch {
    // The API accepts any text for this key, so it may not be JSON.
    return false;
  }
}
