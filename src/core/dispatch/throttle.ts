/** The slots of a sandbox without a concurrency limit that has a backlog of its own. Its streams keep theirs. */
import { limits } from '../../lib/limits.ts';
import type { EndpointState } from './endpoint.ts';

/** A sandbox that needs longer for a check has a backlog. If it needs more than `most` without one, checks show nothing. */
const CHECK_MS = { least: 1_000, growth: 3, most: 9_000, margin: 500 } as const;
/** By then, other data planes have lowered their slots too. */
const LATE_ALONE = 3;

export interface BacklogCheck {
  /** Undefined: it timed out. */
  readonly tookMs: number | undefined;
  /** The requests that waited for the sandbox when the check was sent. */
  readonly ahead: number;
}

export const checkTimeoutMs = ({ slowCheckMs }: EndpointState): number =>
  Math.max(CHECK_MS.least, slowCheckMs);

export const showsBacklogs = ({ slowCheckMs }: EndpointState): boolean => slowCheckMs <= CHECK_MS.most;

/**
 * A late check halves the slots, and a prompt one doubles them. If fewer slots cannot help, the next check gets more time: the server may
 * be slow with every check, or busy for other data planes.
 * @returns undefined: the throttle ends
 */
export function nextThrottle(endpoint: EndpointState, { tookMs, ahead }: BacklogCheck): number | undefined {
  const { slots, inFlight, streams } = endpoint;
  const isLate = tookMs === undefined;
  endpoint.lateAlone = isLate && ahead <= 1 ? endpoint.lateAlone + 1 : 0;
  if (!isLate) endpoint.slowCheckMs = Math.min(endpoint.slowCheckMs, tookMs + CHECK_MS.margin);
  else if (endpoint.lateAlone >= LATE_ALONE)
    endpoint.slowCheckMs = CHECK_MS.growth * checkTimeoutMs(endpoint);
  const wanted = isLate
    ? (Math.min(slots, inFlight) - streams) / 2
    : (Math.max(slots, inFlight) - streams) * 2;
  const next = streams + Math.max(1, Math.floor(wanted));
  return showsBacklogs(endpoint) && next < limits.requestsPerSandbox ? next : undefined;
}

/** A new sandbox begins with the throttle of the oldest one. Otherwise the whole queue would become its backlog. */
export function firstThrottle([oldest]: Iterable<EndpointState>): number | undefined {
  return oldest?.throttle;
}
