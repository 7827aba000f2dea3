/**
 * The wait for a slow cold start does not count toward the queue's timeout. The leader's beacons list these starts.
 *
 *   WT1  a request stays queued while its revision is listed, and briefly afterwards;
 *   WT2  if the start succeeds, the request gets its whole timeout to wait behind other requests;
 *   WT3  no request waits beyond its latest deadline.
 */
import type { RevisionDispatch } from './revision-dispatch.ts';
import type { Ticket } from './ticket.ts';
import { SLOW_START_MS } from '../model/broadcast.ts';

/** WT1: enough for a new leader to list the start again. */
const UNLISTED_MS = 2 * SLOW_START_MS;

/** Postpones the deadline of a ticket that is not among the deadlines. @returns false: its time is over */
export function waitsOn<T>(ticket: Ticket<T>, state: RevisionDispatch<T>, nowMs: number): boolean {
  const afterMs = state.endpoints.size > 0 ? (state.routing?.queueTimeoutMs ?? 0) : UNLISTED_MS;
  const deadlineMs = Math.min(state.startingMs + afterMs, ticket.latestDeadlineMs);
  ticket.deadlineMs = Math.max(ticket.deadlineMs, deadlineMs);
  return ticket.deadlineMs > nowMs;
}
