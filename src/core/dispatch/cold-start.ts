/**
 * Measures the stages of a cold start, from the times of a request (its ticket) and those that the leader has
 * sent with the new endpoint. sandbox-attempt.ts in the data plane calls it. Each start is measured once, for
 * the first request that has waited for it.
 */
import type { ColdStart } from '../model/messages/timing.ts';
import { coldStartOf } from '../timing/cold-start.ts';
import type { Ticket } from './ticket.ts';

/**
 * Call this when the ticket was dispatched. It returns undefined if the ticket has not waited for the start
 * of a sandbox, or if the times of that start are not known.
 */
export function takeColdStart<T>(
  { arrivedMs, demandedMs, endpoint }: Ticket<T>,
  dispatchedMs: number,
): ColdStart | undefined {
  const times = endpoint?.times;
  if (endpoint === undefined || demandedMs === undefined || times === undefined) return undefined;
  // The times are removed from the endpoint, so that no later request measures the same start.
  endpoint.times = undefined;
  return coldStartOf({ arrivedMs, demandedMs, endpointMs: endpoint.sinceMs, dispatchedMs }, times);
}
