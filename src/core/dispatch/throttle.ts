/**
 * A throttle lowers the slots of a sandbox without a concurrency limit, which is the number of requests that
 * it gets at a time, while requests pile up inside it. Further requests then wait in the data plane's queue.
 * Open streams keep their slots. health.ts adjusts the throttle after a check of the sandbox.
 */
import { limits } from '../../lib/limits.ts';
import type { EndpointState } from './endpoint.ts';

/**
 * Halves the slots while requests pile up in the sandbox (`isBehind`), and otherwise doubles them. Streams,
 * such as WebSockets, are left out of that calculation.
 * @returns the new number of slots, or undefined if the throttle ends
 */
export function nextThrottle(endpoint: EndpointState, isBehind: boolean): number | undefined {
  const { slots, inFlight, streams } = endpoint;
  const wanted = isBehind
    ? (Math.min(slots, inFlight) - streams) / 2
    : (Math.max(slots, inFlight) - streams) * 2;
  const next = streams + Math.max(1, Math.floor(wanted));
  return next < limits.requestsPerSandbox ? next : undefined;
}

/**
 * A new sandbox begins with the throttle of the oldest one. Otherwise it would get the whole queue at once.
 */
export function firstThrottle([oldest]: Iterable<EndpointState>): number | undefined {
  return oldest?.throttle;
}
