/**
 * A revision's part in a rollout, the change of a function's traffic from some revisions to others. Each
 * revision has one such value, `node.rollout`. The functions here compute the next value, and rollout.ts,
 * handover.ts and fallback.ts store it.
 *
 *   steady → unpublished → growing → steady    the revision gains traffic
 *   any → replaced → retired → steady          the revision loses its traffic
 *
 * A revision that already has endpoints skips `unpublished`. One with a tag can still be called under that
 * name, so it skips `retired`.
 *
 * Two numbers go with the phase. The floor is the scale that the revision gets regardless of its load,
 * because a new revision has no load yet, and an old one must serve until data planes switch. The excess
 * counts its sandboxes beyond its share of the traffic, so that the next change of routes does not take them
 * for needed ones.
 */
export type Rollout =
  /** Only the load and the minimum decide the revision's scale. */
  | { readonly phase: 'steady'; readonly excess: number }
  | Gaining
  /** The revision has lost its traffic, but data planes may still use it. */
  | {
      readonly phase: 'replaced';
      readonly floor: number;
      /** Until when it may serve its queued requests. Undefined: it has had none. */
      readonly queueUntilMs: number | undefined;
    }
  /**
   * The revision's sandboxes are withdrawn. Load that is still reported is from older requests, and starts
   * nothing.
   */
  | { readonly phase: 'retired' };

interface Gaining {
  /**
   * `unpublished`: its ready sandboxes wait to be published together. `growing`: they are published at once.
   */
  readonly phase: 'unpublished' | 'growing';
  /** Sandboxes that it gets regardless of the load, until they are ready. */
  readonly floor: number;
  /** Sandboxes beyond its share of the traffic, until it is scaled down. */
  readonly excess: number;
  /** Whether a sandbox of a revision that it replaces has stopped to make room for its first one. */
  readonly isGivenRoom: boolean;
}

/** The phase of a revision outside any rollout. */
export const STEADY: Rollout = { phase: 'steady', excess: 0 };

/** Whether the revision is gaining traffic. */
export const isGaining = (rollout: Rollout): rollout is Gaining =>
  rollout.phase === 'unpublished' || rollout.phase === 'growing';

/** Returns the scale that the phase requires regardless of the load. */
export const floorOf = (rollout: Rollout): number =>
  rollout.phase === 'steady' || rollout.phase === 'retired' ? 0 : rollout.floor;

/** Returns the number of sandboxes beyond the revision's share of the traffic. */
export const excessOf = (rollout: Rollout): number =>
  rollout.phase === 'replaced' || rollout.phase === 'retired' ? 0 : rollout.excess;

/** Returns the phase of a revision that begins or continues to gain traffic, with these changes. */
export function gaining(before: Rollout, changes: Partial<Gaining>): Rollout {
  if (isGaining(before)) return { ...before, ...changes };
  return {
    phase: 'growing',
    floor: floorOf(before),
    excess: excessOf(before),
    isGivenRoom: false,
    ...changes,
  };
}

/**
 * Returns the phase of a revision that has lost its traffic. Sandboxes that are unpublished stay so until all
 * have started.
 */
export function replaced(before: Rollout, floor: number): Rollout {
  if (before.phase === 'retired') return before;
  if (before.phase === 'unpublished' || before.phase === 'replaced') return { ...before, floor };
  return { phase: 'replaced', floor, queueUntilMs: undefined };
}

/** Returns the phase without its floor. For a growing revision, that ends its part in the rollout. */
export function withoutFloor(before: Rollout): Rollout {
  if (before.phase === 'steady' || before.phase === 'retired') return before;
  return before.phase === 'growing' ? { phase: 'steady', excess: before.excess } : { ...before, floor: 0 };
}

/** Returns the phase with this excess. A revision that has lost its traffic has none. */
export function withExcess(before: Rollout, excess: number): Rollout {
  if (before.phase === 'replaced' || before.phase === 'retired') return before;
  return { ...before, excess: Math.max(0, excess) };
}
