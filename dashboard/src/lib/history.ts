import type { api } from './api.ts';

const SHORTEST_MS = 60_000;
const LONGEST_MS = 300_000;

/** The number of slots to draw. A leader has no figures from before its term, so a young one gets a shorter axis. */
export function slotsOf({ termMs, slotMs }: api.ListMetricsReply): number {
  return Math.floor(Math.min(Math.max(termMs, SHORTEST_MS), LONGEST_MS) / slotMs);
}
