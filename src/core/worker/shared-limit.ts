/**
 * Keeps sandboxes without jails below the memory limit that they share with their worker. At that limit, Kubernetes with cgroup v2 has
 * the kernel kill the whole container (`memory.oom.group`).
 */

/** Less than the reserve of the pause cache, so that paused sandboxes are evicted first. */
const RESERVE_SHARE = 0.08;
/** About as fast as two cores fill new pages. */
const GROWTH_MIB_PER_MS = 2;
const SHORTEST_WAIT_MS = 50;

export interface SharedLimit {
  readonly limitMiB: number;
  /** By all processes under the limit, without cached files. */
  readonly usedMiB: number;
}

/** The MiB that sandboxes may still allocate before one is killed. */
export const leftBelow = ({ limitMiB, usedMiB }: SharedLimit): number =>
  limitMiB * (1 - RESERVE_SHARE) - usedMiB;

/** @param sizes MiB by sandbox @returns the largest one; undefined: there is room, or other programs use most of the memory */
export function sandboxToKill<T>(limit: SharedLimit, sizes: ReadonlyMap<T, number>): T | undefined {
  const sumMiB = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  if (!isNearlyFull(limit) || sumMiB < limit.usedMiB / 2) return undefined;
  return [...sizes].sort(([, a], [, b]) => b - a)[0]?.[0];
}

export const isNearlyFull = (limit: SharedLimit): boolean => leftBelow(limit) <= 0;

/** The time that sandboxes need to fill the remaining room. */
export function nextCheckMs(limit: SharedLimit): number {
  return Math.max(SHORTEST_WAIT_MS, leftBelow(limit) / GROWTH_MIB_PER_MS);
}
