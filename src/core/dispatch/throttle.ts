/** The slots of a sandbox without a concurrency limit, while requests pile up inside it. Its streams keep theirs. */
import { limits } from '../../lib/limits.ts';
import type { EndpointState } from './endpoint.ts';

/**
 * Halves the slots while the sandbox is behind, and otherwise doubles them.
 * @returns undefined: the throttle ends
 */
export function nextThrottle(endpoint: EndpointState, isBehind: boolean): number | undefined {
  const { slots, inFlight, streams } = endpoint;
  const wanted = isBehind
    ? (Math.min(slots, inFlight) - streams) / 2
    : (Math.max(slots, inFlight) - streams) * 2;
  const next = streams + Math.max(1, Math.floor(wanted));
  return next < limits.requestsPerSandbox ? next : undefined;
}

/** A new sandbox begins with the throttle of the oldest one. Otherwise it would get the whole queue at once. */
export function firstThrottle([oldest]: Iterable<EndpointState>): number | undefined {
  return oldest?.throttle;
}
