/**
 * Tracks the data files, such as SQLite databases, that a function has written outside its volumes, the
 * directories of a host that outlive sandboxes. Those files are lost when the sandbox ends, so the API lists
 * them with the function as a warning (`discardedFiles`). A SQLite database that was certainly changed also
 * refuses deployments, and shows in the status and in an alert.
 *
 * Workers detect the files, and name them in a sandbox's status. For running sandboxes, this file reads those
 * statuses. When a sandbox ends, ../reconstruction.ts calls `noteDiscarded`, which keeps a bounded list for
 * each function. That list is only in this leader's memory.
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import {
  isInUse,
  isSettled,
  percentOf,
  type FunctionRecord,
  type Revision,
  type SandboxSpec,
} from '../../model/function.ts';
import type { SandboxStatus } from '../../model/sandbox.ts';
import { isMountedAt, mountsOf, type WrittenFile } from '../../model/functions/volume.ts';
import { isEnding, type Sandbox } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

/** Beyond this many functions, the list that was created first is dropped. */
const MAX_FUNCTIONS = 1_000;

/**
 * Remembers the files of a sandbox that has ended. One-off commands, such as those of `baton run`, also write
 * dumps and assets that nobody expects to last, so only their databases count.
 *
 * A release command runs as a part of a deployment. If it has changed a database, that deployment is refused,
 * and the next one gets the same revision number. Such a database is not remembered, because it would be
 * listed for that next revision.
 */
export function noteDiscarded(s: LeaderState, { written, task, revision }: SandboxStatus): void {
  if (written === undefined) return;
  const node = s.revisions.peek(revision);
  const name = task?.function ?? node?.name;
  const number = task?.number ?? node?.revision.number;
  if (name === undefined || number === undefined) return;
  const added = written.rows
    .filter(({ kind }) => task?.request === undefined || kind === 'sqlite')
    .filter(({ isChanged }) => task?.kind !== 'release' || isChanged !== true);
  const { discarded } = edit(s.sandboxes);
  const older = discarded.get(name)?.filter((old) => !added.some(({ path }) => path === old.path)) ?? [];
  discarded.set(
    name,
    [...added.map((file) => ({ number, taskKind: task?.kind, endedMs: s.nowMs, ...file })), ...older].slice(
      0,
      limits.writtenFiles,
    ),
  );
  const [oldest] = discarded.keys();
  if (discarded.size > MAX_FUNCTIONS && oldest !== undefined) forgetDiscarded(s, oldest);
}

/** Drops a function's list, as when the function is deleted. */
export function forgetDiscarded(s: LeaderState, name: FunctionName): void {
  edit(s.sandboxes).discarded.delete(name);
}

const isMounted = (path: string, sandbox: SandboxSpec): boolean =>
  mountsOf(sandbox).some((mount) => isMountedAt(path, mount));

/** A SQLite database that one sandbox has created or changed outside its mounts. */
export interface ChangedDatabase {
  readonly path: string;
  /** The number of the sandbox's revision. */
  readonly number: number;
  /** Whether the sandbox is an instance of a background process. */
  readonly isOfProcess: boolean;
  /** A paused sandbox counts as running. Only a running one can still be kept from losing the rows. */
  readonly state: 'running' | 'ending' | 'ended';
  readonly endedMs?: number;
}

/**
 * Lists the changed databases of the function's sandboxes and background processes, including those that have
 * ended. One-off commands are left out, because nobody expects their files to last. So are previews.
 */
export function changedDatabases(s: LeaderState, record: FunctionRecord): ChangedDatabase[] {
  if (record.settings?.preview !== undefined) return [];
  const found: ChangedDatabase[] = [];
  const add = (files: readonly WrittenFile[], writer: Omit<ChangedDatabase, 'path'>): void => {
    for (const { path, isChanged } of files) {
      const revision = isChanged === true && record.revisions.find(({ number }) => number === writer.number);
      if (revision && !isMounted(path, revision.spec.sandbox)) found.push({ path, ...writer });
    }
  };
  const addLive = (one: Pick<Sandbox, 'id' | 'worker'>, number: number, isLeaving: boolean): void => {
    const { written, task } = one.worker.view.sandboxes.get(one.id) ?? {};
    if (written !== undefined)
      add(written.rows, { number, isOfProcess: task !== undefined, state: isLeaving ? 'ending' : 'running' });
  };
  for (const { id, number } of record.revisions) {
    for (const placed of s.revisions.peek(id)?.placed ?? []) addLive(placed, number, isEnding(placed));
    for (const paused of s.sandboxes.paused.of(id).values()) addLive(paused, number, paused.isEnding);
  }
  for (const placed of s.tasks.byFunction.get(record.name)?.placed ?? [])
    if (placed.task.kind === 'process' && placed.task.uid === record.uid)
      addLive(placed, placed.task.number, isEnding(placed));
  for (const { number, taskKind, endedMs, ...file } of s.sandboxes.discarded.get(record.name) ?? [])
    if (taskKind === undefined || taskKind === 'process')
      add([file], { number, isOfProcess: taskKind === 'process', state: 'ended', endedMs });
  return found;
}

/** Returns the distinct paths in order, and at most as many as one sandbox reports. */
export const pathsOf = (databases: readonly ChangedDatabase[]): string[] =>
  [...new Set(databases.map(({ path }) => path))].toSorted().slice(0, limits.writtenFiles);

/**
 * Returns the paths of the databases that the function's serving revisions change, for the status and the
 * alert. An idle sandbox soon stops, and the next one loses its rows too. So a path stays listed for
 * `limits.alertMemoryMs` after its sandbox has ended.
 */
export function unsavedDatabases(s: LeaderState, record: FunctionRecord): string[] {
  const serves = ({ number }: ChangedDatabase): boolean =>
    record.revisions.some((one) => one.number === number && isServing(record, one));
  const isRecent = ({ endedMs = s.nowMs }: ChangedDatabase): boolean =>
    s.nowMs - endedMs < limits.alertMemoryMs;
  return pathsOf(changedDatabases(s, record).filter((one) => serves(one) && isRecent(one)));
}

/** Whether the revision has traffic or a tag, or serves in place of one that has not started. */
export const isServing = (record: FunctionRecord, revision: Revision): boolean =>
  isInUse(record, revision) || standsIn(record, revision);

/** Whether the revision had traffic before a change that has not taken effect yet, and so may still serve. */
export const standsIn = (record: FunctionRecord, { id }: Revision): boolean =>
  record.settled !== undefined && !isSettled(record) && percentOf(record.settled, id) > 0;

/**
 * Lists the files that the function's two latest revisions, and those that callers can still reach, have
 * written outside a volume. A file is left out if the latest revision has since mounted a volume for it.
 */
export function discardedFiles(s: LeaderState, record: FunctionRecord): WrittenFile[] {
  const latest = record.revisions.slice(-2);
  const revisions = record.revisions.filter((one) => isInUse(record, one) || latest.includes(one));
  const files = revisions.flatMap((revision) => {
    const running = [...(s.revisions.peek(revision.id)?.placed ?? [])].flatMap(
      ({ id, worker }) => worker.view.sandboxes.get(id)?.written?.rows ?? [],
    );
    const ended = s.sandboxes.discarded.get(record.name)?.filter(({ number }) => number === revision.number);
    const successor = latest.at(-1)?.spec.sandbox ?? revision.spec.sandbox;
    const isSame = successor.volumes?.join() === revision.spec.sandbox.volumes?.join();
    return [...running, ...(ended ?? [])].filter(({ path }) => isSame || !isMounted(path, successor));
  });
  const byPath = new Map(files.map(({ path, kind }) => [path, { path, kind }]));
  return [...byPath.values()].slice(0, limits.writtenFiles);
}
