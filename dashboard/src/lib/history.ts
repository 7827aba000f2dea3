import type { api } from './api.ts';

const SHORTEST_MS = 60_000;
const LONGEST_MS = 300_000;

/**
 * The values of a sparkline. A leader has no figures from before its term: a young one gets a shorter axis,
 * and then a gap.
 */
export function trendOf(
  { termMs, slotMs }: api.ListMetricsReply,
  values: readonly number[] = [],
): (number | null)[] {
  const length = Math.floor(Math.min(Math.max(termMs, SHORTEST_MS), LONGEST_MS) / slotMs);
  // The first slot of a term is incomplete.
  const known = Math.floor(termMs / slotMs) - 1;
  return Array.from({ length }, (_value, at) => (length - at > known ? null : (values.at(at - length) ?? 0)));
}

/**
 * The time that the recent counts cover, in whole seconds. A new leader has counted for less than a window.
 */
export function periodMsOf({ windowMs, termMs }: api.ListMetricsReply): number {
  return Math.min(windowMs, Math.max(1, Math.round(termMs / 1_000)) * 1_000);
}

/**
 * The API's own rates begin at each revision's first request, so they would contradict the counts beside
 * them.
 */
export function perSecondOf(reply: api.ListMetricsReply, requests: number): number {
  return (1_000 * requests) / periodMsOf(reply);
}
