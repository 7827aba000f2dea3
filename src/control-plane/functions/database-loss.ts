/**
 * Finds the SQLite databases whose rows a command discards, so that its reply names them. They are those that
 * the stopped sandboxes have changed outside a volume (core/leader/sandboxes/written.ts). The leader forgets
 * much about a sandbox at its end, so each command takes a snapshot before it changes anything.
 */
import { isServing, pathsOf, standsIn, type ChangedDatabase } from '../../core/leader/sandboxes/written.ts';
import { isInUse, mainRevision, percentOf, type FunctionRecord } from '../../core/model/function.ts';
import { excludeEachOther } from '../../core/model/functions/one-instance.ts';
import { runningCanary } from '../../core/model/functions/canary.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { Leadership } from '../leader/leadership.ts';

/** The effect of a command on a function. */
interface Change {
  readonly before: FunctionRecord;
  readonly after: FunctionRecord;
  /** Whether it replaces the sandboxes of every revision, as a restart and new secrets do. */
  readonly replacesAll: boolean;
}

/** Whether the change stops the sandbox with this database. One that was leaving anyway does not count. */
export function isStoppedBy({ before, after, replacesAll }: Change, database: ChangedDatabase): boolean {
  const revision = before.revisions.find(({ number }) => number === database.number);
  if (revision === undefined || !isServing(before, revision)) return false;
  if (replacesAll) return true;
  const canary = runningCanary(after);
  // A new canary ends by itself with all traffic, and no user is asked at that step.
  if (canary?.baseline === revision.number && canary.revision !== runningCanary(before)?.revision)
    return true;
  const main = mainRevision(after);
  const isNewMain = main.id !== mainRevision(before).id;
  if (main.id === revision.id) return false;
  // Background processes run only in the main revision.
  if (database.isOfProcess) return isNewMain;
  if (isNewMain && excludeEachOther(main, revision)) return true;
  if (percentOf(after, revision.id) > 0) return false;
  // A tag alone does not keep a sandbox that the traffic has kept so far.
  if (percentOf(before, revision.id) > 0) return true;
  return standsIn(before, revision) ? isNewMain : !isInUse(after, revision);
}

/** The databases of one function, as they were when a command began. */
export class DatabaseSnapshot {
  readonly #term: Leadership;
  readonly #before: FunctionRecord | undefined;
  readonly #databases: readonly ChangedDatabase[];

  constructor(term: Leadership, name: FunctionName) {
    this.#term = term;
    this.#before = term.raft.state.get(name);
    this.#databases = this.#before === undefined ? [] : term.leader.changedDatabases(this.#before);
  }

  /**
   * Returns the paths of the databases that the completed command has discarded, or is about to. They include
   * those that a sandbox wrote while the command waited for it.
   * @param replacesAll as in {@link Change}
   */
  discarded(replacesAll: boolean): string[] {
    const before = this.#before;
    const after = before && this.#term.raft.state.byUid(before.uid);
    if (before === undefined || after === undefined) return [];
    const running = this.#databases.filter(({ state }) => state === 'running');
    const all = [...running, ...this.#stoppedSince(before)];
    return pathsOf(all.filter((one) => isStoppedBy({ before, after, replacesAll }, one)));
  }

  /**
   * Returns the error of a failed command, with the databases whose sandboxes have stopped all the same. With
   * `stopFirst`, they stop before a start can fail.
   */
  explained(error: unknown): unknown {
    const before = this.#before;
    if (before === undefined || !isBatonError(error) || this.#term.isOver) return error;
    const stopped = this.#stoppedSince(before).filter((one) =>
      isStoppedBy({ before, after: before, replacesAll: true }, one),
    );
    if (stopped.length === 0) return error;
    const { code, message, fields, hint, cause } = error;
    const loss = `the rows of the SQLite database ${pathsOf(stopped).join(', ')} were lost with a stopped sandbox`;
    return new BatonError(code, `${message}; ${loss}`, {
      fields,
      cause,
      ...(hint !== undefined && { hint }),
    });
  }

  #stoppedSince(record: FunctionRecord): ChangedDatabase[] {
    const isKnown = ({ path, endedMs }: ChangedDatabase): boolean =>
      this.#databases.some((old) => old.state === 'ended' && old.path === path && old.endedMs === endedMs);
    return this.#term.leader
      .changedDatabases(record)
      .filter((one) => one.state !== 'running' && !isKnown(one));
  }
}

/**
 * Runs a command, and adds the databases that it has discarded to its result, or to its error.
 * @param replacesAll returns whether the command has replaced the sandboxes of every revision
 */
export async function namingDatabases<Result>(
  term: Leadership,
  name: FunctionName,
  command: () => Promise<Result>,
  replacesAll: (result: Result) => boolean = () => false,
): Promise<Result & { readonly discardedDatabases: readonly string[] }> {
  const snapshot = new DatabaseSnapshot(term, name);
  try {
    const result = await command();
    return { ...result, discardedDatabases: snapshot.discarded(replacesAll(result)) };
  } catch (error) {
    throw snapshot.explained(error);
  }
}
