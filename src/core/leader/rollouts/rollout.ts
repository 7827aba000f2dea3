/**
 * Moves a function's sandboxes from the old revisions to the new ones when its routes change. The routes
 * divide its traffic among revisions, and a deployment, a rollback or a canary's step changes them. A data
 * plane follows new routes once it knows an endpoint of each revision with traffic, and uses the previous
 * revisions until then. So the new revisions must start before they have any load, and the old ones must stay
 * although they have no traffic.
 *
 * ../functions.ts applies each change with `gainTraffic` and `keepMinimum`. They set the revisions' floors:
 * scales that hold regardless of the load (phase.ts). The rollout is then open. `advanceRollouts` runs as
 * data planes report, and ends it by withdrawing the old sandboxes.
 *
 * Routes are settled once the leader has recorded in the Raft log that they have served. `record.settled` has
 * the last such routes. It is absent until the routes first change, and the present ones then count as
 * settled.
 *
 *   RO1  A revision that gains traffic begins with its share of the sandboxes that served. They are published
 *        together, because the first one alone would get all requests (handover.ts).
 *   RO2  A revision without traffic or a tag (a name for calling it directly) is withdrawn only when nothing
 *        can need it: its successors serve, every live data plane follows the new routes, those are committed
 *        as the ones to fall back on, and no queued request waits for it.
 *   RO3  If a revision with traffic has no room for its first sandbox, sandboxes of the previous revisions
 *        are withdrawn for it. The last one stays, if possible one of the routes that last served, and
 *        capacity/last-sandbox.ts decides about that.
 *   RO4  A new leader continues its predecessor's rollouts without any stored progress: data planes report
 *        which functions they do not follow yet.
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import { isInUse, isSettled, percentOf, type FunctionRecord } from '../../model/function.ts';
import { startWaitOf } from '../../model/functions/routed-function.ts';
import { decideNextTick, wake, watchScale } from '../agenda/agenda.ts';
import { isPublished } from '../sandboxes/stalled.ts';
import type { DataPlaneNode } from '../cluster/data-plane-node.ts';
import type { RevisionNode } from '../nodes.ts';
import { endBackoff } from '../placing/failures.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import { withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { continueRollout, isAwaited, keepOne, restIfIdle } from './fallback.ts';
import { publishReady } from './handover.ts';
import { gaining, replaced, STEADY, excessOf, withoutFloor, withExcess } from './phase.ts';

/**
 * Gives the revision of a new function its initial scale. No worker or data plane can know of it yet, so even
 * a new leader need not wait for their reports.
 */
export function beginFunction(s: LeaderState, node: RevisionNode, scale: number): void {
  edit(node).rollout = gaining(node.rollout, { floor: reachable(node, scale) });
  decideNextTick(s, node.id);
  if (node.rolloutFloor > 0 || node.min > 0) watchScale(s, node.id);
}

/**
 * Opens a rollout for a revision without traffic that a new leader finds with sandboxes (RO4). The previous
 * leader may have been waiting for data planes to stop using it. A revision with load is left alone, because
 * callers may use its own address, unless that load is left over from its time with traffic.
 */
export function inheritRollout(s: LeaderState, node: RevisionNode): void {
  if (node.placed.size === 0 || node.percent > 0) return;
  const isLeftOver = hasOnlyLeftOvers(s, node);
  if (node.load === 0 || isLeftOver) continueRollout(s, node.record);
}

/** Whether the revision has requests, and all of them are from before it lost its traffic. */
function hasOnlyLeftOvers(s: LeaderState, { id }: RevisionNode): boolean {
  const loads = s.liveDataPlanes().flatMap((dataPlane) => dataPlane.loads.get(id) ?? []);
  return loads.length > 0 && loads.every((load) => load.isLeftOver === true);
}

/**
 * Withdraws again the sandboxes that an earlier leader had retired, if callers wait while the rollout cannot
 * end (RO4). They serve nobody, and only a stopping sandbox gives its room to those callers.
 */
function retireLeftOvers(s: LeaderState, record: FunctionRecord): void {
  const nodes = s.revisions.touchedOf(record);
  if (
    !nodes.some(({ requestsSinceMs, obstacle }) => requestsSinceMs !== undefined && obstacle?.kind === 'room')
  )
    return;
  for (const node of nodes) {
    const isUsed = isInUse(record, node) || percentOf(record.settled ?? record, node.id) > 0;
    if (!isUsed && scaleOf(s, node).ready > 0 && hasOnlyLeftOvers(s, node)) retire(s, node);
  }
}

/**
 * Whether no data plane can be using the revision, because none of its sandboxes is published. During
 * reconstruction that is not known, and the result is false.
 */
export function isUnheardOf(s: LeaderState, node: RevisionNode): boolean {
  return s.isReconstructed && !isPublished(s, node);
}

/**
 * Lets a revision that has lost its traffic keep up to its minimum, because data planes use it until they
 * follow the new routes.
 */
export function keepMinimum(s: LeaderState, node: RevisionNode): void {
  edit(node).rollout = replaced(node.rollout, Math.min(node.spec.scaling.min, scaleOf(s, node).ready));
  wake(s, node.id);
}

/**
 * Begins the rollout of a revision that gains traffic (RO1). Its earlier load is no evidence for a
 * scale-down.
 * @param scale the sandboxes that it gets regardless of its load
 */
export function gainTraffic(s: LeaderState, node: RevisionNode, scale: number): void {
  node.watchAnew(s.nowMs);
  node.size.renewLeast(s.nowMs);
  const floor = reachable(node, Math.max(scale, node.rolloutFloor));
  const isUnpublished = scale > 0 && !isPublished(s, node);
  edit(node).rollout = gaining(node.rollout, { phase: isUnpublished ? 'unpublished' : 'growing', floor });
  watchScale(s, node.id);
}

/**
 * Tries the function's unsettled routes anew for a command that chooses them, even if it has changed nothing.
 * @param mustStart a function without sandboxes gets one, so that the command can report whether it starts
 */
export function retryRollout(s: LeaderState, record: FunctionRecord, mustStart: boolean): void {
  if (isSettled(record)) return;
  const nodes = record.routes.flatMap(({ revision }) => s.revisions.get(revision) ?? []);
  const gains = nodes.some(({ id, percent }) => percent > percentOf(record.settled ?? record, id));
  for (const node of nodes) {
    if (isPublished(s, node) || node.spec.routing.web === false || (gains && !isAwaited(s, node))) continue;
    if (node.hasFailed) endBackoff(node);
    if (!mustStart) continue;
    keepOne(s, node);
    continueRollout(s, record);
  }
}

/** Limits a floor to the revision's maximum. A higher one would never be reached, and so never be lifted. */
function reachable({ spec }: RevisionNode, floor: number): number {
  if (spec.routing.web === false) return 0;
  const { max } = spec.scaling;
  return max > 0 ? Math.min(floor, max) : floor;
}

/**
 * Returns how many sandboxes the function's present traffic needs. Those that a revision has beyond its share
 * do not count, or each change of routes would add to the total.
 */
export function servedBy(s: LeaderState, { routes }: FunctionRecord): number {
  let [all, needed] = [0, 0];
  for (const { revision } of routes) {
    const node = s.revisions.get(revision);
    if (node === undefined) continue;
    const has = presentOrWanted(s, node);
    all += has;
    needed += Math.max(0, has - excessOf(node.rollout));
  }
  return Math.max(Math.min(all, 1), needed);
}

/**
 * Records how many sandboxes each revision has beyond its share of the new routes, for the next `servedBy`.
 * @param served the sandboxes that the traffic needs. They are divided into whole shares that add up to this
 *   number
 */
export function noteExcess(s: LeaderState, { routes }: FunctionRecord, served: number): void {
  let [percents, shared] = [0, 0];
  for (const { revision, percent } of routes) {
    percents += percent;
    const share = Math.round((served * percents) / 100) - shared;
    shared += share;
    const node = s.revisions.get(revision);
    if (node !== undefined) edit(node).rollout = withExcess(node.rollout, presentOrWanted(s, node) - share);
  }
}

function presentOrWanted(s: LeaderState, node: RevisionNode): number {
  return Math.max(scaleOf(s, node).ready, node.rolloutFloor);
}

/** Whether the data plane routes by the function's routes as of this index in the log, or by later ones. */
export function follows(dataPlane: DataPlaneNode, uid: FunctionUid, specIndex: number): boolean {
  return dataPlane.specIndex >= specIndex && !dataPlane.unfollowed.has(uid);
}

/**
 * Ends the rollouts whose old revisions are no longer needed, and withdraws those (RO2). Call this when a
 * data plane may follow new routes, or is gone.
 */
export function advanceRollouts(s: LeaderState): void {
  if (s.rollouts.open.size === 0 || !s.isReconstructed || !s.oldLeasesOver) return;
  const live = s.liveDataPlanes();
  for (const uid of s.rollouts.open.keys()) {
    const record = s.revisions.function(uid);
    if (record !== undefined) {
      restIfIdle(s, record);
      if (!isSettled(record)) {
        retireLeftOvers(s, record);
        continue;
      }
      // Data planes that are cut off keep using the routes that they know.
      if (live.length === 0) continue;
      if (!live.every((dataPlane) => follows(dataPlane, uid, record.specIndex)) || !hasBegun(s, record))
        continue;
      const previous = s.revisions.touchedOf(record).filter(({ percent }) => percent === 0);
      if (previous.some((node) => !isInUse(node.record, node) && isWaitedFor(s, node, live))) continue;
      for (const node of previous) {
        edit(node).rollout = node.rollout.phase === 'replaced' ? STEADY : withoutFloor(node.rollout);
        watchScale(s, node.id);
        if (!isInUse(node.record, node)) retire(s, node);
      }
    }
    edit(s.rollouts).open.delete(uid);
  }
}

/**
 * Whether queued requests still wait for a replaced revision. A withdrawal would be in vain then, because the
 * queue would start it again. Data planes pass their own requests to the new revision, but not those that
 * peers have forwarded. The wait ends after one queue timeout, because new requests may keep coming by the
 * revision's own address.
 */
function isWaitedFor(s: LeaderState, node: RevisionNode, live: readonly DataPlaneNode[]): boolean {
  if (node.placed.size === 0 || !live.some(({ loads }) => (loads.get(node.id)?.queued ?? 0) > 0))
    return false;
  const knownMs = node.rollout.phase === 'replaced' ? node.rollout.queueUntilMs : undefined;
  const startWaitMs = scaleOf(s, node).ready === 0 ? (startWaitOf(node.spec) ?? 0) : 0;
  const queueUntilMs = knownMs ?? s.nowMs + node.spec.routing.queueTimeoutMs + startWaitMs;
  const { isUnpublished, rolloutFloor: floor } = node;
  edit(node).rollout = { phase: 'replaced', floor, queueUntilMs };
  if (isUnpublished) publishReady(s, node);
  return s.nowMs < queueUntilMs;
}

/**
 * Whether each revision that is to take over has a ready sandbox. A data plane that was restarted may follow
 * the new routes before that, and may have to go back to the old ones.
 */
function hasBegun(s: LeaderState, { routes }: FunctionRecord): boolean {
  return routes.every(({ revision }) => {
    const node = s.revisions.get(revision);
    return node === undefined || node.rolloutFloor === 0 || scaleOf(s, node).ready > 0;
  });
}

/**
 * Returns how many of the latest revisions, counting the next one, a deployment must keep. It must not delete
 * a revision that still serves.
 */
export function revisionsInUse(s: LeaderState, uid: FunctionUid): number {
  const record = s.revisions.function(uid);
  if (record === undefined) return 0;
  const isRollout = s.rollouts.open.has(uid);
  const first = s.revisions
    .touchedOf(record)
    .find(({ placed, percent }) => placed.size > 0 && (isRollout || percent > 0));
  return first === undefined ? 0 : record.revisions.length - record.revisions.indexOf(first.revision) + 1;
}

/** Withdraws all sandboxes of a revision that has neither traffic nor a tag, and makes it forget its load. */
export function retire(s: LeaderState, node: RevisionNode): void {
  if (node.rollout.phase !== 'retired') edit(node).rollout = STEADY;
  // A revision whose last sandbox has stopped for its successor is retired too. Its past load would otherwise
  // start another one as soon as there is room.
  const isWanted = node.desired > 0 && node.queuedSinceMs === undefined;
  if (node.placed.size === 0 && !isWanted) return;
  const latest = node.record.revisions.find(({ id }) => id === node.record.routes[0]?.revision);
  for (const placed of node.placed) withdraw(s, placed, `revision ${latest?.number ?? 0} took over`);
  node.forgetLoad(s.nowMs);
  edit(node).rollout = { phase: 'retired' };
  watchScale(s, node.id);
}

/**
 * Restarts the clock of an open rollout when its routes change again. The new revisions then get their whole
 * time to start before the previous ones are started as a fallback (fallback.ts).
 */
export function renewRollout(s: LeaderState, uid: FunctionUid): void {
  if (s.rollouts.open.has(uid)) edit(s.rollouts).open.set(uid, s.nowMs);
}

/** Forgets the rollout of a deleted function. */
export function dropRollout(s: LeaderState, uid: FunctionUid): void {
  edit(s.rollouts).open.delete(uid);
}
