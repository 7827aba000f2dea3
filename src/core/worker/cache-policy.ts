/** Decides which artifact or image a worker removes from its disk. Code that a sandbox uses is never removed. */
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

export interface CachedCode {
  readonly digest: Digest;
  readonly bytes: number;
  /** Wall time of its last use. */
  readonly usedMs: number;
  /** A sandbox runs from it, or waits for it. */
  readonly isInUse: boolean;
}

/** Files that several artifacts or images have hard links to. */
export interface SharedFiles {
  readonly id: string;
  readonly bytes: number;
}

/** Adds shared files to the size of their user that is evicted last. So they count once, and an eviction frees the stated bytes. */
export function chargeShared(
  cached: readonly (CachedCode & { readonly shared: readonly SharedFiles[] })[],
): readonly CachedCode[] {
  const lastUsers = new Map<string, Digest>();
  const inOrder = cached.toSorted((a, b) => Number(a.isInUse) - Number(b.isInUse) || a.usedMs - b.usedMs);
  for (const { digest, shared } of inOrder) for (const { id } of shared) lastUsers.set(id, digest);
  return cached.map(({ shared, ...code }) => {
    const charged = shared.filter(({ id }) => lastUsers.get(id) === code.digest);
    return { ...code, bytes: charged.reduce((sum, { bytes }) => sum + bytes, code.bytes) };
  });
}

export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** The share of the disk for code that no sandbox uses. */
const BUDGET_SHARE = 0.25;

/**
 * Removal begins well above the free space at which logs, pulls and the queue stop.
 * @param wantedBytes about to be written
 * @returns the least recently used code, if the disk is short or the cache is over its budget
 */
export function nextEviction(
  cached: readonly CachedCode[],
  { freeBytes, totalBytes }: DiskSpace,
  wantedBytes: number,
): Digest | undefined {
  const idle = cached.filter(({ isInUse }) => !isInUse).toSorted((a, b) => a.usedMs - b.usedMs);
  const isShort = freeBytes - wantedBytes < Math.min(2 * limits.diskReserveBytes, totalBytes / 2);
  // The last one may be larger than the budget: otherwise each of its cold starts would fetch it.
  const isOverBudget =
    idle.length > 1 && idle.reduce((sum, { bytes }) => sum + bytes, 0) > BUDGET_SHARE * totalBytes;
  return isShort || isOverBudget ? idle[0]?.digest : undefined;
}
