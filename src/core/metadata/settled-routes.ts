/**
 * The settled routes of a function are the last ones that have served. Routes divide its traffic among
 * revisions, and data planes fall back on the settled ones while newer ones have no sandboxes
 * (docs/internals/adr/0025-a-function-is-routes-to-revisions.md). This file updates them in the function's
 * record. The leader decides when routes have served (settler.ts).
 *
 * The index of routes is the position in the Raft log of the change that set them. To settle is to become the
 * settled routes, which are also called the fallback. A canary is a revision that gets traffic in steps.
 *
 *   GR1  Their index only rises, and their revisions are not pruned.
 *   GR2  A function has them from its first change of routes after the cluster's version allows it. They
 *        begin as the replaced routes, at index 0. Nobody has confirmed those, so only a data plane without
 *        routes of its own adopts them.
 *   GR3  After a wait for the data planes, routes settle if their sandboxes are published. At scale zero,
 *        that waits for the first request.
 *   GR4  The leader commits that before it replies to the change, and before it retires the replaced
 *        revisions.
 *   GR5  Routes that a user chooses among existing revisions, as in a rollback, keep the fallback only until
 *        they settle or their command succeeds. In the second case they replace it at the same index, so data
 *        planes still hand over without a gap.
 *   GR6  A failed start of the newer routes is stored, so that no later leader stops a serving sandbox for
 *        them again.
 */
import { CAPABILITIES } from '../model/capabilities.ts';
import {
  isSettled,
  type FunctionRecord,
  type Route,
  type RoutesOutcome,
  type SettledRoutes,
} from '../model/function.ts';
import { canonical } from '../model/canonical.ts';

/**
 * - `deployment`: the change adds a revision, or is the next step of a canary.
 * - `choice`: a user picks existing revisions.
 * - `rejection`: a canary has failed, and must not serve as a fallback.
 */
export type RouteCause = 'deployment' | 'choice' | 'rejection';

export const areSameRoutes = (a: readonly Route[], b: readonly Route[]): boolean =>
  canonical(a) === canonical(b);

/** Adds the settled routes to the record that replaces `current` (GR2, GR5). */
export function inheritSettled(
  current: FunctionRecord | undefined,
  next: FunctionRecord,
  clusterVersion: number,
  cause: RouteCause,
): FunctionRecord {
  if (current === undefined || next === current) return next;
  if (clusterVersion < CAPABILITIES.settledRoutes) return next;
  if (areSameRoutes(current.routes, next.routes)) {
    const { settled } = current;
    if (settled === undefined) return next;
    // Only tags or settings have changed. Routes that had settled then count as settled at the new index,
    // without a further command from the leader.
    return {
      ...next,
      settled: isSettled(current) ? { specIndex: next.specIndex, routes: next.routes } : settled,
    };
  }
  const { specIndex, routes } = current.settled ?? { specIndex: 0, routes: current.routes };
  if (cause === 'deployment' || clusterVersion < CAPABILITIES.chosenRoutes)
    return { ...next, settled: { specIndex, routes } };
  if (
    cause === 'choice' &&
    clusterVersion >= CAPABILITIES.routeOutcomes &&
    !areSameRoutes(routes, next.routes)
  )
    return { ...next, settled: { specIndex, routes, isChoice: true } };
  // In the remaining cases there is no fallback, so the new routes replace the settled ones at once. They get
  // the index of the replaced record, so that no earlier change can settle afterwards.
  return { ...next, settled: { specIndex: current.specIndex, routes: next.routes } };
}

/**
 * Applies the leader's command that these routes have served (GR1). Later changes may have overtaken it, even
 * the deletion of the function.
 * @returns the record's next settled routes, or undefined if they stay
 */
export function afterServing(record: FunctionRecord, served: SettledRoutes): SettledRoutes | undefined {
  const hasRevisions = served.routes.every(({ revision }) =>
    record.revisions.some(({ id }) => id === revision),
  );
  if (!hasRevisions || isSettled(record, served.specIndex)) return undefined;
  // `isChoice` and `hasFailed` describe the newest routes, so they stay if only earlier routes have served.
  return areSameRoutes(served.routes, record.routes) ? served : { ...record.settled, ...served };
}

/**
 * Applies the leader's command that the newer routes have failed (GR6), or that their command has succeeded
 * (GR5).
 * @returns the record's next settled routes, or undefined if they stay
 */
export function afterOutcome(record: FunctionRecord, outcome: RoutesOutcome): SettledRoutes | undefined {
  const { settled, routes } = record;
  if (settled === undefined || isSettled(record)) return undefined;
  if (outcome === 'failed') return settled.hasFailed ? undefined : { ...settled, hasFailed: true };
  return settled.isChoice && { specIndex: settled.specIndex, routes };
}
