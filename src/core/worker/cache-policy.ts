/**
 * Decides which artifact or image a worker removes from its disk. The caches in src/sandbox call it. Code
 * that a sandbox uses is never removed.
 *
 * The least recently used code goes first: while unused code takes more than its share of the disk, except
 * the code that was used last, and while the disk is short of space or inodes. So code goes before logs or
 * the queue run short. The leader also removes code that no revision uses, and that of a replaced revision
 * whose successor has at least half of its parts.
 */
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

/**
 * One stored copy of an artifact or image. Without jails (isolated sandboxes), an artifact may have several.
 */
export interface CachedCode {
  readonly digest: Digest;
  readonly bytes: number;
  /** The wall time of its last use. */
  readonly usedMs: number;
  /** Whether a sandbox runs from it, or waits for it. */
  readonly isInUse: boolean;
}

/** Files that several artifacts or images have hard links to. */
export interface SharedFiles {
  readonly id: string;
  readonly bytes: number;
}

/**
 * Adds the size of shared files to one of the artifacts or images that link to them: the one that is removed
 * last. So the files count once, and each removal frees the stated bytes.
 */
export function chargeShared(
  cached: readonly (CachedCode & { readonly shared: readonly SharedFiles[] })[],
): readonly CachedCode[] {
  const lastUsers = new Map<string, CachedCode>();
  const inOrder = cached.toSorted((a, b) => Number(a.isInUse) - Number(b.isInUse) || a.usedMs - b.usedMs);
  for (const user of inOrder) for (const { id } of user.shared) lastUsers.set(id, user);
  return cached.map(({ shared, ...code }, at) => {
    const charged = shared.filter(({ id }) => lastUsers.get(id) === cached[at]);
    return { ...code, bytes: charged.reduce((sum, { bytes }) => sum + bytes, code.bytes) };
  });
}

export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** This is absent if the file system has no fixed number of inodes. */
  readonly inodes?: { readonly free: number; readonly total: number };
}

/** The share of the disk for code that no sandbox uses. */
const BUDGET_SHARE = 0.25;
/** A disk with fewer free inodes is short of them. ext4 has this many for 1 GiB. */
const SHORT_INODES = 65_536;

export function lacksInodes({ inodes }: DiskSpace): boolean {
  return inodes !== undefined && inodes.free < Math.min(SHORT_INODES, inodes.total / 2);
}

/**
 * Whether the disk would be short of space or inodes after a write of `wantedBytes`. That begins well above
 * the free space at which logs, pulls of images and the queue of asynchronous calls stop writing.
 */
export function isShort(space: DiskSpace, wantedBytes: number): boolean {
  if (lacksInodes(space)) return true;
  const { freeBytes, totalBytes } = space;
  return freeBytes - wantedBytes < Math.min(2 * limits.diskReserveBytes, totalBytes / 2);
}

function budgetLeft(cached: readonly CachedCode[], { totalBytes }: DiskSpace): number {
  return cached.reduce(
    (left, { bytes, isInUse }) => (isInUse ? left : left - bytes),
    BUDGET_SHARE * totalBytes,
  );
}

/** Whether so much more unused code would cause no eviction. */
export function fitsBudget(cached: readonly CachedCode[], space: DiskSpace, wantedBytes: number): boolean {
  return !isShort(space, wantedBytes) && wantedBytes <= budgetLeft(cached, space);
}

/**
 * Returns the least recently used code that no sandbox uses, if the disk is short or the cache is over its
 * budget.
 * @param wantedBytes the size that is about to be written
 */
export function nextEviction(
  cached: readonly CachedCode[],
  space: DiskSpace,
  wantedBytes: number,
): Digest | undefined {
  const idle = cached.filter(({ isInUse }) => !isInUse).toSorted((a, b) => a.usedMs - b.usedMs);
  // A single unused artifact may exceed the budget. Otherwise each of its cold starts would fetch it again.
  const isOverBudget = idle.length > 1 && budgetLeft(cached, space) < 0;
  return isShort(space, wantedBytes) || isOverBudget ? idle[0]?.digest : undefined;
}
