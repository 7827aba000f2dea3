/**
 * Orders the revisions that compete for room in a full cluster. The one that is decided first gets a place
 * that has become free, and the first choice of sandboxes to stop. A synchronous caller waits on an open
 * connection and soon times out, while an asynchronous call can wait in its queue.
 *
 * evaluate.ts calls `decideThoseAhead` before it decides a revision, which first decides the waiting
 * revisions with a better right. It calls `noteWaiting` afterwards, which keeps the two lists of waiting
 * revisions.
 *
 *   PQ1  A revision that a synchronous caller waits for goes before those that have only queued calls.
 *   PQ2  After three starts for such callers, a revision with queued calls and no sandbox goes first. So
 *        queued calls get every fourth place, and do not starve.
 */
import type { RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

const CALLERS_TURNS = 3;
/**
 * The most revisions that are decided ahead of one. Those that cannot use the room must not delay the others
 * for long.
 */
const MAX_AHEAD = 8;

type Waiter = 'callers' | 'calls';

function waiterOf({ requestsSinceMs, queuedSinceMs }: RevisionNode): Waiter | undefined {
  if (requestsSinceMs !== undefined) return 'callers';
  return queuedSinceMs === undefined ? undefined : 'calls';
}

/** Calls `decide` for the waiting revisions that go before this one. */
export function decideThoseAhead(
  s: LeaderState,
  node: RevisionNode,
  decide: (s: LeaderState, other: RevisionNode) => void,
): void {
  const own = waiterOf(node);
  if (own === undefined) return;
  const others = own === 'callers' ? s.scaling.calls : s.scaling.callers;
  // Each decision moves its revision to the end of the set, so the loop needs a bound.
  let left = Math.min(MAX_AHEAD, others.size);
  for (const other of others) {
    const isCallsTurn = s.scaling.callersStarts >= CALLERS_TURNS;
    const hasTurn = own === 'callers' ? !isCallsTurn : isCallsTurn && node.placed.size === 0;
    if (hasTurn || left-- === 0) return;
    decide(s, other);
  }
}

/**
 * Lists the revision if it still lacks room, and counts its starts towards the turns. Call this after each
 * decision.
 * @param started the number of starts that the decision has ordered
 */
export function noteWaiting(s: LeaderState, node: RevisionNode, started: number): void {
  const tables = edit(s.scaling);
  if (tables.callers.delete(node) && tables.calls.size > 0) tables.callersStarts += started;
  if (tables.calls.delete(node) && started > 0) tables.callersStarts = 0;
  const waiter = node.obstacle?.kind === 'room' ? waiterOf(node) : undefined;
  if (waiter === 'callers' || (waiter === 'calls' && node.placed.size === 0)) tables[waiter].add(node);
}
