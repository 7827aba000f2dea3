/**
 * Stops sandboxes to make room. A caller states a need (needs.ts): room for a revision's start
 * (seek-room.ts), for the test start of a deployment, for a command, or on a host that is short of memory.
 * `makeRoom` has victims.ts choose the sandboxes that give way, and withdraws them with an event that
 * explains why.
 *
 * The room is not free when the call returns. A victim ends like any other sandbox: it gets no new requests,
 * finishes those that it has, and then exits or is paused. So a waiting request is served only if that
 * happens within its `queueTimeout`. The caller remembers the returned victims, and tries its start again
 * later.
 */
import type { Placed } from '../nodes.ts';
import { close } from '../sandboxes/closing.ts';
import { withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';
import { recentCandidates, servingOf, type ListName } from './candidates.ts';
import { edit } from './edit.ts';
import { isLingering } from './lingering.ts';
import type { Need } from './needs.ts';
import { RANKS } from './ranks.ts';
import { chooseVictims, type Victims } from './victims.ts';

/**
 * An idle victim normally exits within this time. Callers wait this long before they stop further sandboxes
 * for the same start.
 */
export const EVICTION_MS = 2_000;

/** Returns the victims that {@link makeRoom} would withdraw, and withdraws nothing. */
export function victimsOf(s: LeaderState, need: Need): Victims | undefined {
  return chooseVictims(s, need, (list) => recentCandidates(s, need, list));
}

/**
 * Withdraws the victims of the need.
 * @returns the victims, or undefined if no sandboxes that may go would give enough room
 */
export function makeRoom(s: LeaderState, need: Need): Victims | undefined {
  const victims = victimsOf(s, need);
  if (victims === undefined) return undefined;
  for (const placed of victims.sandboxes) withdrawVictim(s, need, RANKS[victims.rank].list, placed);
  return victims;
}

/**
 * Begins the grace period of the last sandboxes with streams, on the workers that could run the need's start
 * (turns.ts). Call this while requests wait for a first sandbox, and nothing gives way.
 */
export function wantRoom(s: LeaderState, need: Need): void {
  for (const [pool, candidates] of recentCandidates(s, need, 'busy'))
    for (const placed of pool.couldTake(need.request) ? candidates : []) {
      const giver = s.revisions.peek(placed.revision);
      if (giver === undefined || giver.streams === 0 || s.sandboxes.closing.has(placed)) continue;
      if (!isLast(s, placed) || RANKS.turn.mostOf(s, giver, need) <= 0) continue;
      edit(placed).roomFor = need.taker?.id;
      if (s.writer.has(placed.id)) close(s, placed, 'neighbour');
    }
}

/** Whether it is the only sandbox that serves its revision. */
function isLast(s: LeaderState, placed: Placed): boolean {
  const node = s.revisions.peek(placed.revision);
  const serving = node === undefined ? [] : servingOf(s, node);
  return serving.length === 1 && serving[0] === placed;
}

/**
 * Withdraws one victim. It may be paused instead of stopped, unless its host needs the memory or its revision
 * is being replaced.
 * @param list the list of candidates that it came from
 */
export function withdrawVictim(s: LeaderState, need: Need, list: ListName, placed: Placed): void {
  const mayPause = need.kind !== 'host' && list !== 'replaced';
  const reason = isLingering(s, placed) ? 'lingering' : mayPause ? 'surplus' : 'unwanted';
  // The revision's average load still asks for this sandbox, and would start it again.
  if (list === 'idle') s.revisions.get(placed.revision)?.forgetPastLoad(s.nowMs);
  edit(placed).roomFor = need.taker?.id;
  withdraw(s, placed, whyStopped(s, need, list, placed), reason);
}

/**
 * Returns the text of the victim's event. It does not name the function that gets the room, because the
 * reader's token may be limited to a prefix that excludes it.
 */
function whyStopped(s: LeaderState, need: Need, list: ListName, placed: Placed): string {
  const { kind, quota, taker } = need;
  const room = quota === undefined ? 'capacity' : `the quota of ${quota.prefix}`;
  switch (list) {
    case 'postponed':
      return `${placed.worker.id} has no free CPU for it`;
    case 'replaced':
    case 'predecessors':
      return `its capacity is needed for revision ${taker?.revision.number}`;
    case 'idle':
    case 'surplus':
      return `it is ${list}, and ${kind === 'host' ? 'its host is short of memory' : `${takerText(need)} waits for ${room}`}`;
    case 'busy':
      if (quota !== undefined) return `another function waits for its share of ${room}`;
      if (isLast(s, placed)) return `it has had its turn, and another function waits for ${room}`;
      return `its function has several, and ${kind === 'requests' ? 'a request to ' : ''}another function waits for ${room}`;
    default:
      return list satisfies never;
  }
}

function takerText({ kind, taker }: Need): string {
  if (taker === undefined) return kind === 'trial' ? 'a deployment' : 'a command';
  if (taker.queuedSinceMs !== undefined) return 'a request to another function';
  if (taker.rolloutFloor > 0) return 'a deployment of another function';
  return taker.placed.size < taker.min ? 'the min of another function' : 'a start of another function';
}
