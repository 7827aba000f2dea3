/**
 * Extends the deadline of a queued request (a ticket), so that the wait for a slow cold start does not count
 * toward the queue's timeout. The leader's beacons list the revisions with such a start. dispatcher.ts calls
 * this before it rejects a ticket as late.
 *
 *   WT1  A request stays queued while its revision is listed, and briefly afterwards.
 *   WT2  If the start succeeds, the request gets its whole timeout to wait behind other requests.
 *   WT3  No request waits beyond its `latestDeadlineMs`.
 */
import type { RevisionDispatch } from './revision-dispatch.ts';
import type { Ticket } from './ticket.ts';
import { SLOW_START_MS } from '../model/messages/broadcast.ts';

/**
 * How long a request stays queued after its revision was last listed (WT1). That is enough for a new leader
 * to list the start again.
 */
const UNLISTED_MS = 2 * SLOW_START_MS;

/**
 * Postpones the ticket's deadline if its revision has a slow start. The ticket must not be in the heap
 * `Deadlines` at the time, because that is ordered by the deadline.
 * @returns whether the ticket may keep waiting
 */
export function waitsOn<T>(ticket: Ticket<T>, state: RevisionDispatch<T>, nowMs: number): boolean {
  const afterMs = state.endpoints.size > 0 ? (state.routing?.queueTimeoutMs ?? 0) : UNLISTED_MS;
  const deadlineMs = Math.min(state.startingMs + afterMs, ticket.latestDeadlineMs);
  ticket.deadlineMs = Math.max(ticket.deadlineMs, deadlineMs);
  return ticket.deadlineMs > nowMs;
}
