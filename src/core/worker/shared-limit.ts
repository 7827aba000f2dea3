/**
 * Keeps sandboxes without jails (without isolation) below the memory limit that they share with their worker.
 * At that limit, Kubernetes with cgroup v2 has the kernel kill the whole container (`memory.oom.group`). So
 * the worker kills its largest sandbox shortly before. shared-limit-watch.ts measures the memory and calls
 * these functions.
 */

/**
 * The share of the limit that must stay free. Paused sandboxes must leave more free (pause-cache.ts), so they
 * are stopped before a running one is killed.
 */
const RESERVE_SHARE = 0.08;
/** The assumed growth of the memory, which is about as fast as two cores fill new pages. */
const GROWTH_MIB_PER_MS = 2;
const SHORTEST_WAIT_MS = 50;

export interface SharedLimit {
  readonly limitMiB: number;
  /** The memory that all processes under the limit use, without cached files. */
  readonly usedMiB: number;
}

/** Returns the MiB that sandboxes may still allocate before one is killed. */
export const leftBelow = ({ limitMiB, usedMiB }: SharedLimit): number =>
  limitMiB * (1 - RESERVE_SHARE) - usedMiB;

/**
 * Returns the largest sandbox if the limit is nearly reached, unless other programs use most of the memory.
 * @param sizes the MiB of each sandbox
 */
export function sandboxToKill<T>(limit: SharedLimit, sizes: ReadonlyMap<T, number>): T | undefined {
  const sumMiB = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  if (!isNearlyFull(limit) || sumMiB < limit.usedMiB / 2) return undefined;
  return [...sizes].sort(([, a], [, b]) => b - a)[0]?.[0];
}

export const isNearlyFull = (limit: SharedLimit): boolean => leftBelow(limit) <= 0;

/**
 * Returns the time until the next check, which is the time that sandboxes need to fill the remaining room,
 * and at least `SHORTEST_WAIT_MS`.
 */
export function nextCheckMs(limit: SharedLimit): number {
  return Math.max(SHORTEST_WAIT_MS, leftBelow(limit) / GROWTH_MIB_PER_MS);
}
