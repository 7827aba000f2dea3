/**
 * Keeps a function available if the revision that gains its traffic does not start. That may be a deployment,
 * a rollback or a change of traffic.
 *
 * A function's routes divide its traffic among revisions. New routes are settled once they have served, and
 * until then the function also keeps the last settled ones (core/metadata/settled-routes.ts). Their revisions
 * are the last good ones. Without any sandbox, data planes queue requests for the newest routes. They go back
 * to the settled ones as soon as only those have an endpoint. So the leader causes a fallback simply by
 * starting a last good revision. The change to new routes is a rollout, which is open while the leader works
 * on it (`s.rollouts.open`).
 *
 * Each decision about a revision's scale calls `wakeRollout` and `tendFallback`, and scaling asks
 * `waitsForTurn` before a start. A new revision is stuck if it has failed (`hasFailed`), finds no room, or
 * takes too long.
 *
 *   FB1  A rollout rests while none of its revisions has or needs a sandbox, so an unused function costs
 *        nothing. It continues when one does, under any leader.
 *   FB2  Whenever no sandbox serves, the new revisions are tried first: a last good revision without traffic
 *        gets no first sandbox until they serve or are stuck again. Otherwise data planes would fall back for
 *        no reason.
 *   FB3  If a new revision is stuck, its queued requests count as load of each last good one that has no
 *        endpoint. So that starts, and seeks room, like any revision with requests. It also gets its minimum.
 *   FB4  A slow start of a rollback or a change of traffic is not stuck, because its command succeeds.
 *   FB5  A failed revision is retried only in free room, and only for as many sandboxes as serve in its
 *        place.
 */
import { isSettled, percentOf, type FunctionRecord, type Route } from '../../model/function.ts';
import { decideNextTick, watchScale } from '../agenda/agenda.ts';
import { isPublished, isStalled, isStandIn, pendingOf } from '../sandboxes/stalled.ts';
import { isRoomToCome, leastOf, wouldFit } from '../capacity/successors.ts';
import type { RevisionNode } from '../nodes.ts';
import { skipPause } from '../placing/failures.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { gaining, replaced, STEADY } from './phase.ts';

/**
 * A revision that lacks room counts as stuck after this time. That is enough for an idle sandbox to make
 * room.
 */
const PLACEMENT_MS = 1_000;

/**
 * Lists the function's rollout as open, unless it is already. If its routes are not settled, an effect makes
 * the control plane wait for them to serve. Call this for new routes, when a rollout stops resting (FB1), and
 * when a new leader finds one.
 */
export function continueRollout(s: LeaderState, record: FunctionRecord): void {
  if (s.rollouts.open.has(record.uid)) return;
  edit(s.rollouts).open.set(record.uid, s.nowMs);
  if (!isSettled(record)) s.effect({ kind: 'rollout-continued', uid: record.uid });
}

/** Whether no revision of the newest or the settled routes has or needs a sandbox (FB1). */
export function isResting(s: LeaderState, { routes, settled }: FunctionRecord): boolean {
  return [...routes, ...(settled?.routes ?? [])].every(({ revision }) => {
    const node = s.revisions.peek(revision);
    if (node === undefined) return true;
    const min = settled?.hasFailed ? node.spec.scaling.min : node.min;
    return min + node.rolloutFloor + node.load === 0 && !hasSandbox(s, node);
  });
}

/** Takes a rollout with unsettled routes off the list of open ones, if it is resting (FB1). */
export function restIfIdle(s: LeaderState, record: FunctionRecord): void {
  if (isSettled(record) || !isResting(s, record)) return;
  edit(s.rollouts).open.delete(record.uid);
  // The rollout has kept the function's other revisions from scaling down.
  for (const { id, placed } of s.revisions.touchedOf(record)) if (placed.size > 0) watchScale(s, id);
}

/**
 * Continues a resting rollout that needs a sandbox now (FB1), and notes since when this revision has been
 * waiting for its first one. Call this before a decision about the revision's scale.
 */
export function wakeRollout(s: LeaderState, node: RevisionNode): void {
  const { record } = node;
  const isOpen = !isSettled(record) && !isResting(s, record);
  if (isOpen) continueRollout(s, record);
  const isFailed = node.hasFailed;
  const isNeeded = isFailed
    ? !lastGood(s, record).some((good) => good !== node && isPublished(s, good))
    : node.min + node.rolloutFloor + node.load + node.desired > 0;
  const waits = isOpen && isNeeded && isAwaited(s, node);
  if (waits && isFailed && node.awaitedSinceMs === undefined) skipPause(s, node);
  edit(node).awaitedSinceMs = waits ? (node.awaitedSinceMs ?? s.nowMs) : undefined;
}

/**
 * Call this before a start. For a last good revision without a sandbox, it requests a sandbox for each new
 * revision instead, unless one of those is stuck (FB2). A new revision that has just failed leaves the room
 * to the last good ones (FB3).
 * @returns the revision's obstacle, or undefined if it may start
 */
export function waitsForTurn(s: LeaderState, node: RevisionNode): 'successor' | 'backoff' | undefined {
  const { record, failures } = node;
  if (isSettled(record) || hasSandbox(s, node)) return undefined;
  if (node.percent > 0) {
    const isRecent = s.nowMs - failures.lastMs < s.options.followTimeoutMs && hasFailedAgain(node);
    const isStarting = (good: RevisionNode): boolean =>
      good.desired + good.load + good.rolloutFloor > 0 && good.failures.lastMs < failures.lastMs;
    const waits = isRecent && isAwaited(s, node) && lacking(s, record).some(isStarting);
    return waits ? 'backoff' : undefined;
  }
  if (!lastGood(s, record).includes(node)) return undefined;
  const awaited = awaitedOf(s, record);
  if (awaited.length === 0 || awaited.some((next) => isStuck(s, next))) return undefined;
  for (const next of awaited) if (next.rolloutFloor === 0) keepOne(s, next);
  return 'successor';
}

/** Returns the stuck revisions whose queued requests count as load of this one (FB3). */
export function stuckBefore(s: LeaderState, node: RevisionNode): RevisionNode[] {
  if (!s.isReconstructed || !lacking(s, node.record).includes(node)) return [];
  return awaitedOf(s, node.record).filter((next) => isStuck(s, next));
}

/**
 * Whether the revision still counts the requests of one that is no longer stuck (FB3). No data plane reports
 * those as its own, so no report would end that load.
 */
export function hasStaleQueue(s: LeaderState, node: RevisionNode): boolean {
  if (node.queuedSinceMs === undefined || stuckBefore(s, node).length > 0) return false;
  return s.liveDataPlanes().every(({ loads }) => (loads.get(node.id)?.queued ?? 0) === 0);
}

/**
 * Sets the floors of a rollout that is stuck or stalled (FB3, FB5). Call this before each decision about one
 * of its revisions.
 * @returns the last good revisions whose load must be observed again, because it depends on this revision
 */
export function tendFallback(s: LeaderState, node: RevisionNode): RevisionNode[] {
  const { record } = node;
  if (!s.isReconstructed || isSettled(record) || !s.rollouts.open.has(record.uid)) return [];
  const awaited = awaitedOf(s, record);
  if (isStalled(s, record) || awaited.some((next) => isStuck(s, next)))
    for (const good of lastGood(s, record)) if (isStandIn(s, good)) restoreMinimum(s, good);
  if (!awaited.includes(node)) return [];
  if (node.hasFailed && (node.awaitedSinceMs === undefined || hasFailedAgain(node))) {
    const serving = s.revisions.touchedOf(record).reduce((sum, one) => sum + scaleOf(s, one).ready, 0);
    if (node.rolloutFloor > serving) edit(node).rollout = gaining(node.rollout, { floor: serving });
  }
  const lends = node.queuedSinceMs !== undefined && isStuck(s, node);
  return lacking(s, record).filter((good) => lends || good.load > 0);
}

function restoreMinimum(s: LeaderState, node: RevisionNode): void {
  const { min } = node.spec.scaling;
  if (node.rolloutFloor >= min) return;
  edit(node).rollout = replaced(node.rollout.phase === 'retired' ? STEADY : node.rollout, min);
  watchScale(s, node.id);
}

/** Gives the revision a sandbox regardless of its load, until that has started. */
export function keepOne(s: LeaderState, node: RevisionNode): void {
  edit(node).rollout = gaining(node.rollout, { floor: Math.max(1, node.rolloutFloor) });
  watchScale(s, node.id);
  decideNextTick(s, node.id);
}

/** Whether the revision gains traffic by the unsettled routes, and none of its sandboxes is published. */
export function isAwaited(s: LeaderState, node: RevisionNode): boolean {
  const { id, percent, record } = node;
  return percent > percentOf(record.settled ?? record, id) && !isPublished(s, node);
}

const awaitedOf = (s: LeaderState, record: FunctionRecord): RevisionNode[] =>
  pendingOf(s, record).filter((next) => next.spec.routing.web !== false && isAwaited(s, next));

/** Returns the last good revisions of unsettled routes that have no endpoint. */
const lacking = (s: LeaderState, record: FunctionRecord): RevisionNode[] =>
  isSettled(record) ? [] : lastGood(s, record).filter((good) => !isAwaited(s, good) && !isPublished(s, good));

/** Whether the revision has failed, also since the function last had no sandbox that served (FB2). */
const hasFailedAgain = (node: RevisionNode): boolean =>
  node.hasFailed && node.failures.lastMs >= (node.awaitedSinceMs ?? Number.POSITIVE_INFINITY);

/** Whether the revision has failed, finds no room, or takes longer than a deployment waits (FB4). */
function isStuck(s: LeaderState, node: RevisionNode): boolean {
  if (hasFailedAgain(node)) return true;
  const { record, obstacle, awaitedSinceMs = s.nowMs } = node;
  // Another revision may have kept the rollout open for long, while this one needed no sandbox.
  const waitedMs = s.nowMs - Math.max(s.rollouts.open.get(record.uid) ?? s.nowMs, awaitedSinceMs);
  if (record.settled?.isChoice && !node.hasFailed)
    return waitedMs >= s.options.followTimeoutMs && stillLacksRoom(s, node);
  return waitedMs >= (obstacle?.kind === 'room' ? PLACEMENT_MS : s.options.followTimeoutMs);
}

/**
 * The obstacle is from the revision's last decision. Room that was freed since must not go to the replaced
 * code (FB2).
 */
export function stillLacksRoom(s: LeaderState, node: RevisionNode): boolean {
  const { obstacle } = node;
  if (obstacle?.kind !== 'room' || isRoomToCome(s, node)) return false;
  const least = leastOf(s, node);
  return obstacle.quota !== undefined || !s.cluster.roster.some((worker) => wouldFit(least, worker, []));
}

function hasSandbox(s: LeaderState, node: RevisionNode): boolean {
  const { ready, starting } = scaleOf(s, node);
  return ready + starting > 0;
}

function lastGood(s: LeaderState, { settled }: FunctionRecord): RevisionNode[] {
  return nodesOf(s, settled?.routes ?? []);
}

/** Returns the revisions of these routes, except those that take no requests. */
function nodesOf(s: LeaderState, routes: readonly Route[]): RevisionNode[] {
  const nodes = routes.flatMap(({ revision }) => s.revisions.get(revision) ?? []);
  return nodes.filter(({ spec }) => spec.routing.web !== false);
}
