/** The revisions whose requests wait for a slow cold start, and not for room or for other requests (dispatch/start-waits.ts). */
import type { RevisionId } from '../../../lib/ids.ts';
import { startWaitOf } from '../../model/routed-function.ts';
import type { Placed, RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { SLOW_START_MS } from '../../model/broadcast.ts';

/** In one beacon. */
const MAX_LISTED = 256;

export function slowStarts(s: LeaderState): RevisionId[] {
  const starting = new Set<RevisionNode>();
  for (const worker of s.cluster.roster) {
    if (worker.starting.size === 0 || worker.state !== 'alive') continue;
    for (const placed of worker.starting) {
      if (placed.kind !== 'server' || placed.state !== 'starting') continue;
      for (const node of servedBy(s, placed)) starting.add(node);
    }
  }
  return [...starting]
    .filter((node) => waitsForStart(node, s.nowMs))
    .slice(0, MAX_LISTED)
    .map(({ id }) => id);
}

/** With `stopFirst`, the requests of the stopped revision wait for the trial. */
function servedBy(s: LeaderState, { id, revision }: Placed): readonly RevisionNode[] {
  const node = s.revisions.get(revision);
  if (node !== undefined) return [node];
  const plan = s.rollouts.trials.get(id)?.plan;
  const record = plan?.spec.routing.stopFirst === true ? s.revisions.function(plan.uid) : undefined;
  return record === undefined ? [] : s.revisions.touchedOf(record);
}

function waitsForStart({ spec, placed, failures, requestsSinceMs }: RevisionNode, nowMs: number): boolean {
  if (nowMs - (requestsSinceMs ?? nowMs) < SLOW_START_MS || startWaitOf(spec) === undefined) return false;
  // A series of short starts that fail is no slow start.
  if (failures.count > 0 && (spec.sandbox.startTimeoutMs ?? 0) <= spec.routing.queueTimeoutMs) return false;
  return ![...placed].some(({ state }) => state === 'ready');
}
