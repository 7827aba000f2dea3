/**
 * A start of unknown size on a nearly full host. No sandbox in use has stopped for it, so it may fill the
 * host faster than the leader can react. It is frozen while the host is in its reserve, until idle sandboxes
 * have exited (core/leader/capacity/full-host.ts).
 */
import type { Clock } from '../../../ports/system.ts';

/** A program fills about this much in a millisecond at most. */
const MIB_PER_MS = 4;
const CHECK_MS = { shortest: 5, frozen: 50 } as const;
/** A smaller start is not the cause of the lack. */
const LEAST_MIB = 32;
/**
 * In all. It counts towards the start's timeout. If nothing has given way by then, the start takes its
 * chance.
 */
const LONGEST_FREEZE_MS = 2_000;

export interface GrowingStart {
  /** Of its host, beyond the reserve, read anew. */
  freeMiB(): number;
  usedMiB(): number;
  setFrozen(isFrozen: boolean): void;
}

/** @returns ends the watch, and thaws the start */
export function watchGrowth(clock: Clock, start: GrowingStart): () => void {
  let isOver = false;
  let isFrozen = false;
  let frozenMs = 0;
  const setFrozen = (wanted: boolean): void => {
    if (wanted === isFrozen) return;
    isFrozen = wanted;
    try {
      start.setFrozen(wanted);
    } catch {
      // It keeps forking, or has just exited. Some of its processes may be frozen, so it is still thawed.
    }
  };
  const check = (): void => {
    if (isOver || frozenMs >= LONGEST_FREEZE_MS) return setFrozen(false);
    const freeMiB = start.freeMiB();
    setFrozen(freeMiB < 0 && start.usedMiB() >= LEAST_MIB);
    if (isFrozen) frozenMs += CHECK_MS.frozen;
    clock.after(isFrozen ? CHECK_MS.frozen : Math.max(CHECK_MS.shortest, freeMiB / MIB_PER_MS), check);
  };
  check();
  return () => {
    isOver = true;
    setFrozen(false);
  };
}
