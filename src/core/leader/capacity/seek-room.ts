/**
 * Stops other sandboxes, the victims, for a revision whose starts do not fit on any worker, or in a quota (a
 * limit that several functions share). Each decision about the revision's scale calls `seekRoom` for as long
 * as room is lacking, and gets the victims.
 *
 * This file decides how urgent each missing start is, and describes that as a `Need` (needs.ts). Any start
 * may stop sandboxes that have long been idle. If requests are queued for it, it may stop other idle ones
 * too. If they have been queued for half a second, it may also stop busy ones. A start for the revision's
 * minimum, the sandboxes that must run even without requests, may stop idle and some busy ones without any
 * queue.
 *
 * make-room.ts chooses the victims for a need, idle ones first, and stops them. They take time to exit, so
 * the revision remembers the room that is on its way, and does not seek it again at the next decision.
 *
 *   PR1  Nothing is taken during reconstruction, when a new leader does not know all sandboxes and loads yet.
 *        No busy sandbox is taken from a function in a rollout, which is changing its revisions.
 *   PR2  No busy sandbox goes while idle victims of this revision are still exiting.
 *   PR3  The room of busy sandboxes is promised to the waiting revision: no other start may use it
 *        (promises.ts). Their own revision still has load, and would otherwise take it back.
 *   PR4  A victim with a long request exits late. So a revision without any sandbox takes a further one each
 *        second, and uses the first room that is free. While one is exiting, further surplus sandboxes are
 *        spared for most of `queueTimeout`, because each of them would lose its streams at once.
 *   PR5  No busy sandbox stops for requests that have queued for less than half a second, because that queue
 *        may end by itself. A sandbox that has only just started goes only for another revision's first one,
 *        or for a minimum.
 *   PR6  Sandboxes that work off a backlog of asynchronous calls also give way where no request waits: to a
 *        revision's minimum, and to the first sandbox of a deployment. A backlog may last for hours.
 */
import type { Preemption, QuotaNode, RevisionNode } from '../nodes.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { LATELY_MS } from './idle.ts';
import { EVICTION_MS, makeRoom, wantRoom } from './make-room.ts';
import type { Need, NeedKind } from './needs.ts';
import { haveExited, promiseRoom, promisesTo } from './promises.ts';
import { takesOver } from './quotas.ts';
import { RANKS } from './ranks.ts';
import { entitlementOf, shareOf } from './shares.ts';
import { isRoomToCome } from './successors.ts';
import { noteLoans } from './turns.ts';
import { MAX_STARTS, type Victims } from './victims.ts';

/**
 * How long a queue must have lasted to take an idle sandbox that was used lately, and to take a busy one
 * (PR5). The second is longer than the interval of the data planes' reports, so more than one report shows
 * the queue.
 */
const PATIENCE_MS = { idle: 250, busy: 500 } as const;
/** A busy victim counts as late after this time (PR4). */
const LATE_MS = 1_000;

/** The room that a revision lacks: in `quota`, or without one on the workers. */
export interface Shortage extends Pick<Need, 'request' | 'quota'> {
  /** The starts that lack room, including those whose room is being made already. */
  readonly starts: number;
  /** The strongest need that they may have. Undefined: any. */
  readonly atMost?: 'start' | 'queue' | undefined;
}

/** The number of further sandboxes for which a revision may take busy ones. */
interface Entitlement {
  readonly kind: NeedKind;
  readonly sandboxes: number;
}

/**
 * Withdraws sandboxes until enough room is on its way for the shortage, or nothing more may be taken.
 * @returns the groups of victims that this call has withdrawn
 */
export function seekRoom(s: LeaderState, node: RevisionNode, shortage: Shortage): Victims[] {
  const roomAttempts = edit(node.roomAttempts);
  roomAttempts.evictions = roomAttempts.evictions.filter(
    ({ atMs, sandboxes }) => s.nowMs - atMs < EVICTION_MS && !haveExited(s, sandboxes),
  );
  const all: Victims[] = [];
  while (all.length < MAX_STARTS) {
    const need = nextNeed(s, node, shortage);
    const victims = need && makeRoom(s, need);
    if (victims === undefined) {
      if (need?.kind === 'requests' && need.has === 0 && need.quota === undefined) wantRoom(s, need);
      break;
    }
    all.push(victims);
    const { rank, pool, sandboxes, request, starts } = victims;
    if (rank === 'turn' && shortage.quota === undefined) noteLoans(s, sandboxes);
    if (RANKS[rank].list === 'busy' || rank === 'surplus') {
      promiseRoom(s, node, { atMs: s.nowMs, pool, sandboxes, request });
      roomAttempts.preemptedMs = s.nowMs;
    } else roomAttempts.evictions = [...roomAttempts.evictions, { atMs: s.nowMs, starts, sandboxes }];
  }
  return all;
}

/** Returns the need of the next start that has no room on its way, or undefined if there is no such start. */
function nextNeed(s: LeaderState, node: RevisionNode, shortage: Shortage): Need | undefined {
  const { request, quota, starts, atMost } = shortage;
  const coming = node.roomAttempts.evictions.reduce((sum, one) => sum + one.starts, 0);
  if (coming >= Math.max(1, Math.min(starts, MAX_STARTS))) return undefined;
  const { ready, starting } = scaleOf(s, node);
  const has = ready + starting;
  const takesIdle = coming < startsFromIdle(s, node, shortage);
  const usedBeforeMs = takesIdle ? lastUseMs(s, node, has) : Number.NEGATIVE_INFINITY;
  const promised = promisesTo(s, node, quota);
  const leastMiB = has + coming < Math.max(1, node.min) ? node.size.leastMiB(s.nowMs) : undefined;
  const knownMiB = node.size.knownMiB(node.placed.size === 0, s.nowMs);
  const need: Need = {
    kind: takesIdle ? 'queue' : 'start',
    request,
    knownMiB,
    leastMiB,
    quota,
    taker: node,
    has,
    usedBeforeMs,
  };
  if (atMost !== undefined || coming > 0) return need;
  const entitlement =
    quota === undefined ? entitlementOnWorkers(s, node, has) : entitlementInQuota(s, node, has, quota);
  if (entitlement === undefined) return need;
  const { kind, sandboxes } = entitlement;
  if (promised.length < Math.min(starts, sandboxes))
    return { share: has + promised.length + 1, ...need, kind };
  const isLate = kind === 'requests' && has === 0 && promised.every(({ atMs }) => s.nowMs - atMs >= LATE_MS);
  if (!isLate) return need;
  const isExiting = promised.some((one) => mayExitInTime(s, node, one));
  return { isRepeated: true, isExempt: ({ state }) => isExiting && state === 'surplus', ...need, kind };
}

/** Whether the victims have got SIGTERM, and the revision's requests can still wait for their exit (PR4). */
function mayExitInTime(s: LeaderState, { spec }: RevisionNode, { atMs, sandboxes }: Preemption): boolean {
  const isStopped = sandboxes.every(({ state }) => state === 'draining');
  return isStopped && s.nowMs - atMs < (2 * spec.routing.queueTimeoutMs) / 3;
}

/**
 * Returns the number of starts for which idle sandboxes may go. A queue may take them for all its starts. A
 * minimum, or a rollout's first sandbox, may take them on the workers without a queue, for one start at a
 * time.
 */
function startsFromIdle(s: LeaderState, node: RevisionNode, { quota, starts, atMost }: Shortage): number {
  if (atMost === 'start') return 0;
  if (node.queuedSinceMs !== undefined) return starts;
  const isOwed = node.placed.size < node.min || (node.placed.size === 0 && takesOver(s, node));
  return Number(quota === undefined && isOwed && !isRoomToCome(s, node));
}

/**
 * Returns the time by which an idle victim must have had its last request. A young queue spares sandboxes
 * that were used lately, or functions in light use would evict each other at every request.
 */
function lastUseMs(s: LeaderState, node: RevisionNode, has: number): number {
  const sinceMs = (has === 0 ? node.queuedSinceMs : node.requestsSinceMs) ?? s.nowMs;
  return s.nowMs - (s.nowMs - sinceMs < PATIENCE_MS.idle ? LATELY_MS : 0);
}

function entitlementOnWorkers(s: LeaderState, node: RevisionNode, has: number): Entitlement | undefined {
  const sinceMs = has === 0 ? node.queuedSinceMs : node.requestsSinceMs;
  if (sinceMs !== undefined && s.nowMs - sinceMs >= PATIENCE_MS.busy)
    return { kind: 'requests', sandboxes: entitlementOf(node, has) };
  return owedTo(node, has);
}

function entitlementInQuota(
  s: LeaderState,
  node: RevisionNode,
  has: number,
  quota: QuotaNode,
): Entitlement | undefined {
  // A revision that replaces another one takes nothing for its minimum, because the other is about to free
  // its part of the quota.
  const isPatient = takesOver(s, node) || isRoomToCome(s, node);
  if (node.min > has && !isPatient) return { kind: 'guarantee', sandboxes: node.min - has };
  if (s.nowMs - (quota.waiting.get(node)?.sinceMs ?? s.nowMs) >= PATIENCE_MS.busy)
    for (const kind of ['requests', 'calls'] as const) {
      const sandboxes = shareOf(node, has, kind);
      if (sandboxes > 0) return { kind, sandboxes };
    }
  return isPatient ? undefined : owedTo(node, has);
}

/**
 * Returns the sandboxes that the revision is owed without any request: its minimum, or a rollout's first
 * (PR6).
 */
function owedTo(node: RevisionNode, has: number): Entitlement | undefined {
  const sandboxes = Math.max(node.min, Math.min(1, node.rolloutFloor)) - has;
  return sandboxes > 0 ? { kind: 'minimum', sandboxes } : undefined;
}
