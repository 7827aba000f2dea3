/**
 * Moves starts away from a worker whose disk is slow or hangs. Such a start neither succeeds nor fails, and
 * the worker still sends heartbeats, so nothing else would react while its callers wait.
 *
 * The leader's tick calls `moveStalledStarts`. For each worker that reports a problem with its disk, it gives
 * up the starts there if a worker without a known fault has room. A revision's next decision then starts it
 * again elsewhere. A trial, the test start of a deployment, is repeated at once. Runs and other tasks stay,
 * because they must not begin twice.
 *
 *   SS1  A trial moves only once, and a revision's start does not move to a worker where it has failed or
 *        stalled. Its own code may be the cause of the slow disk, and it would then move for ever.
 *   SS2  A revision's start that is older than eight seconds stays until the disk counts as failed. It may be
 *        nearly ready, and a second start could outlast its callers.
 */
import type { Fault } from '../../model/messages/condition.ts';
import { fits, type FitRequest } from '../../placement/filter.ts';
import { decideNextTick } from '../agenda/agenda.ts';
import { fitRequestOf, type NamedSpec, type Sandbox, type WorkerNode } from '../nodes.ts';
import { avoidedBy, noteFailure } from '../placing/avoidance.ts';
import { moveTrial } from '../rollouts/trials.ts';
import { withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';

/**
 * A younger start moves even if the disk is only slow (SS2). A worker needs up to six seconds to report its
 * disk.
 */
const YOUNG_MS = 8_000;

const reports = ({ view }: WorkerNode, fault: Fault['kind']): boolean =>
  view.info?.condition?.faults.some(({ kind }) => kind === fault) === true;

/** Gives up the starts on workers with a slow or failed disk, where another worker can take them. */
export function moveStalledStarts(s: LeaderState): void {
  if (!s.isReconstructed) return;
  for (const worker of s.cluster.impaired)
    if (reports(worker, 'slow-disk') || reports(worker, 'disk-failed'))
      for (const placed of [...worker.starting]) moveStart(s, placed);
}

function moveStart(s: LeaderState, placed: Sandbox): void {
  // A task must not begin twice.
  if (placed.kind === 'task' || (placed.state !== 'pending' && placed.state !== 'starting')) return;
  const why = `the disk of ${placed.worker.id} is slow or hangs`;
  const trial = s.rollouts.trials.get(placed.id);
  if (trial !== undefined) {
    if (!trial.isLast && hasSoundWorker(s, trial.plan)) moveTrial(s, trial, why);
    return;
  }
  const isYoung = s.nowMs - (s.starts.commandedMs(placed.id) ?? s.startedMs) < YOUNG_MS;
  if (!isYoung && !reports(placed.worker, 'disk-failed')) return;
  const node = s.revisions.get(placed.revision);
  if (node === undefined || !hasSoundWorker(s, node, avoidedBy(s, node))) return;
  noteFailure(s, node.record, { worker: placed.worker, work: 'contact', spec: node.spec, reason: why });
  withdraw(s, placed, why);
  decideNextTick(s, node.id);
}

function hasSoundWorker(s: LeaderState, named: NamedSpec, avoided?: FitRequest['avoided']): boolean {
  const request = { avoided, ...fitRequestOf(named) };
  return s.cluster.roster.some((worker) => !s.cluster.impaired.has(worker) && fits(worker, request));
}
