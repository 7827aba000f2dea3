/**
 * The arithmetic of fair shares, for when there is not enough room for all busy revisions. seek-room.ts asks
 * how many sandboxes a waiting revision, the taker, may take. ranks.ts asks how many another revision, the
 * giver, must give up for it. The rules count sandboxes, whatever their sizes, so they hold for workers and
 * quotas alike.
 *
 *   SH1  A revision keeps its minimum, and one sandbox at least.
 *   SH2  A revision takes its first sandbox for any waiting request. It takes further ones only as far as
 *        its synchronous requests need them, because asynchronous calls can wait.
 *   SH3  Sandboxes that a revision's synchronous requests do not need, such as those of a backlog of calls,
 *        go first.
 *   SH4  Beyond those, the giver keeps at least as many as the taker gets. So the giver cannot take them
 *        back, and the two do not take from each other for ever.
 *
 * A quota limits the resources of all functions whose names have a certain prefix. It may be small, and stay
 * full for good. So within a quota the rules go further:
 *
 *   SH5  A revision takes its share for the requests in flight even if none is queued. One with a backlog of
 *        asynchronous calls takes an equal share of the sandboxes that no synchronous request needs.
 *   SH6  A revision below its minimum may take any sandbox that another has above its own minimum. That
 *        suffices, because deployments are refused unless all minimums fit the quota.
 *   SH7  Revisions without any sandbox take turns with those that have one and no minimum, the longest wait
 *        first. So a quota can serve more functions than it has sandboxes.
 */
import { capacityOf } from '../../autoscaler/kpa.ts';
import type { RevisionNode } from '../nodes.ts';

/** A revision's ready sandboxes, and how many of them it may lose. */
export interface Holding {
  readonly ready: number;
  /** The sandboxes that it keeps in any case (SH1), including those that a rollout requires. */
  readonly guaranteed: number;
  /**
   * The sandboxes that its synchronous requests need, and at least `guaranteed`. Those above this number go
   * first (SH3).
   */
  readonly needed: number;
}

/** Returns the holding of a revision with this many ready sandboxes. */
export function holdingOf(node: RevisionNode, ready: number): Holding {
  const guaranteed = Math.max(1, node.min, node.rolloutFloor);
  return { ready, guaranteed, needed: Math.max(guaranteed, neededBy(node)) };
}

/**
 * Returns how many sandboxes the giver must give up at most (SH3, SH4).
 * @param takerHas the taker's sandboxes, including the one that it takes
 */
export function yieldOf({ ready, guaranteed, needed }: Holding, takerHas: number): number {
  return Math.max(0, ready - Math.min(needed, Math.max(guaranteed, takerHas)));
}

/** Orders givers: first those with more than they need, and then those with the most sandboxes. */
export function compareGivers(a: Holding, b: Holding): number {
  return Number(b.ready > b.needed) - Number(a.ready > a.needed) || b.ready - a.ready;
}

/**
 * Returns how many further sandboxes a revision may take on the workers (SH2).
 * @param has its ready and starting sandboxes
 */
export function entitlementOf(node: RevisionNode, has: number): number {
  return Math.max(1, node.requestsSinceMs === undefined ? 0 : neededBy(node)) - has;
}

/**
 * Like {@link entitlementOf}, in a quota (SH5).
 * @param kind `calls` counts its asynchronous calls too
 */
export function shareOf(node: RevisionNode, has: number, kind: 'requests' | 'calls'): number {
  const needed = kind === 'requests' ? neededBy(node) : Math.ceil(node.load / capacityOf(node.spec).target);
  return Math.max(node.load > 0 ? 1 : 0, needed) - has;
}

/** Returns the sandboxes that the revision's synchronous requests need at its target concurrency. */
const neededBy = ({ spec, load, calls }: RevisionNode): number =>
  Math.ceil((load - calls) / capacityOf(spec).target);
