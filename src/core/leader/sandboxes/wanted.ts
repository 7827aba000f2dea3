/**
 * Keeps a revision's last sandbox in service while another function, the neighbour, waits for its room. A
 * victim of capacity/make-room.ts is withdrawn, and normally exits at once. If a stream keeps it for minutes,
 * neither function would be served meanwhile. So the withdrawal is taken back, and the sandbox is published
 * as wanted. `reviewWanted` runs with the reports of data planes. On full workers, a last sandbox in use is
 * no victim at first, and `want` publishes it in this way without a withdrawal (capacity/turns.ts).
 *
 *   WA1  A victim returns if a data plane reports a lasting request in it, and no other sandbox of its
 *        revision serves or starts.
 *   WA2  Data planes count the grace period from the first withdrawal or mark, and report the sandbox as in
 *        use until that is over (core/dispatch/streams.ts). Until then, the search for room passes it over.
 *   WA3  After that it is an ordinary victim, which stops only when a neighbour waits again.
 *   WA4  It stays wanted until the neighbour has got room, so that one that is rarely called gets it too.
 *        Nothing is stored, so under a new leader the grace period begins again.
 */
import { isEnding, type Placed, type RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { scaleOf } from './counts.ts';
import { edit } from './edit.ts';
import { couldServe, publishAs } from './surplus.ts';
import { endWant, isUnused } from './withdrawal.ts';

/** Whether the sandbox is wanted, and its grace period is not over (WA2). */
export const isInGrace = (s: LeaderState, placed: Placed): boolean =>
  s.sandboxes.wanted.has(placed) && !isUnused(s, placed, s.liveDataPlanes());

/** Begins the grace period of a ready sandbox's streams, and leaves it in service. */
export function want(s: LeaderState, placed: Placed): void {
  if (!s.writer.has(placed.id)) return;
  edit(s.sandboxes).wanted.add(placed);
  s.writer.put(s.endpointOf(placed));
  edit(placed).withdrawSeq = s.writer.pendingSeq;
}

/** Returns victims to service (WA1), and ends the state of those that nobody wants any more (WA4). */
export function reviewWanted(s: LeaderState): void {
  for (const placed of s.sandboxes.wanted)
    if (placed.state === 'ready' && !isRoomOwed(s, placed)) endWant(s, placed);
  for (const placed of s.sandboxes.withdrawing) {
    if (!mustServeOn(s, placed)) continue;
    s.sandboxEvent(
      'returned',
      placed,
      'it is the last one, and serves on until its open requests have had their time',
    );
    edit(s.sandboxes).wanted.add(placed);
    publishAs(s, placed, 'ready');
  }
}

function mustServeOn(s: LeaderState, placed: Placed): boolean {
  // `mayPause` is left only on a sandbox that nothing but a need for room or falling load has withdrawn.
  if (placed.roomFor === undefined || !placed.mayPause) return false;
  const node = s.revisions.peek(placed.revision);
  if (node === undefined || ![...node.placed].every(isEnding) || !couldServe(s, node, placed)) return false;
  return s.liveDataPlanes().some(({ holds }) => holds.get(placed.id)?.isLasting === true);
}

/**
 * Whether the neighbour has got no room yet, a quota is exceeded, or another function waits without a
 * sandbox.
 */
function isRoomOwed(s: LeaderState, { roomFor, quotas }: Placed): boolean {
  if (quotas.some((quota) => quota.exceeded(quota.used) !== undefined)) return true;
  if (quotas.some(({ waiting }) => [...waiting.values()].some(({ has }) => has === 0))) return true;
  const neighbour = roomFor === undefined ? undefined : s.revisions.peek(roomFor);
  const isDown = ({ record }: RevisionNode): boolean =>
    s.revisions.touchedOf(record).every((node) => scaleOf(s, node).ready === 0);
  if (neighbour !== undefined && (neighbour.obstacle?.kind === 'room' || isDown(neighbour))) return true;
  return [...s.scaling.callers].some((node) => node.placed.size === 0 && lacksWorker(node));
}

const lacksWorker = ({ obstacle }: RevisionNode): boolean =>
  obstacle?.kind === 'room' && obstacle.quota === undefined;
