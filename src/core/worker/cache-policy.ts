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
