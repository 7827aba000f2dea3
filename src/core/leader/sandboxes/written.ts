/**
 * Tracks the data files, such as SQLite databases, that a function has written outside its volumes, the
 * directories of a host that outlive sandboxes. Those files are lost when the sandbox ends, so the API lists
 * them with the function as a warning (`discardedFiles`).
 *
 * Workers detect the files, and name them in a sandbox's status. For running sandboxes, this file reads those
 * statuses. When a sandbox ends, ../reconstruction.ts calls `noteDiscarded`, which keeps a bounded list for
 * each function. That list is only in this leader's memory.
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { isInUse, type FunctionRecord, type Revision, type SandboxSpec } from '../../model/function.ts';
import type { SandboxStatus } from '../../model/sandbox.ts';
import { isMountedAt, mountsOf, type WrittenFile } from '../../model/functions/volume.ts';
import { isEnding } from '../nodes.ts';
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
    [...added.map((file) => ({ number, ...file })), ...older].slice(0, limits.writtenFiles),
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

/**
 * Lists the databases outside a volume whose rows exist only in a running or paused sandbox of the revision.
 */
export function unsavedDatabases(s: LeaderState, { id, spec }: Revision): WrittenFile[] {
  const running = [...(s.revisions.peek(id)?.placed ?? [])].filter((placed) => !isEnding(placed));
  const paused = [...s.sandboxes.paused.of(id).values()].filter((one) => !one.isEnding);
  return [...running, ...paused]
    .flatMap((one) => one.worker.view.sandboxes.get(one.id)?.written?.rows ?? [])
    .filter(({ path, isChanged }) => isChanged === true && !isMounted(path, spec.sandbox));
}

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
