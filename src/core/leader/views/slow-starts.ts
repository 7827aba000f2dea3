/**
 * Finds the revisions whose requests wait for a slow cold start, as of a program that loads a large model. A
 * queued request normally fails after `queueTimeout`. That suits a wait for room or behind other requests,
 * but such a program could then never serve its first caller.
 *
 * A data plane cannot see why its requests wait. So the leader lists these revisions in each beacon, its
 * periodic broadcast, and data planes keep their requests queued for longer (core/dispatch/start-waits.ts).
 */
import type { RevisionId } from '../../../lib/ids.ts';
import { startWaitOf } from '../../model/functions/routed-function.ts';
import type { Placed, RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { SLOW_START_MS } from '../../model/messages/broadcast.ts';

/** Bounds the size of a beacon. */
const MAX_LISTED = 256;

/**
 * Returns the revisions that have a start in progress on a live worker, no ready sandbox, and synchronous
 * requests that have waited for three seconds. A function that has set its own `queueTimeout` is left out.
 */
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

/**
 * Returns the revisions whose requests wait for this start. With `stopFirst`, the old sandbox has already
 * stopped during a deployment's trial, so the requests of the function's revisions wait for that trial.
 */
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
