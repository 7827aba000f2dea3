/**
 * Lazy reconstruction: how a new leader learns which sandboxes run, from the heartbeats of the workers.
 *
 * Raft replicates only metadata, so each leader begins without any worker or sandbox. It reads no stored
 * copy, and there is no separate recovery protocol: the code below handles every report of a worker, in the
 * first millisecond of a term as in the last. The reconstruction is lazy because the leader acts before it is
 * complete. Data planes keep using the endpoints (addresses of sandboxes) that they have, and the leader
 * starts sandboxes for waiting requests as soon as one worker with room has reported.
 *
 * The way from a heartbeat to a published endpoint, with `Leader` (leader.ts) as the caller:
 *
 *   1. The leader broadcasts a beacon, a periodic message that announces its term. Each worker responds with
 *      a hello: a heartbeat with its capacity and its number of sandboxes for each revision. Those numbers
 *      count towards each revision's scale at once, so the leader does not start the same sandboxes again.
 *   2. `onWorkerReport` merges each report into the leader's view of that worker. The worker numbers its
 *      changes, and a heartbeat has only the latest. So the leader sees that it lacks earlier ones, and asks
 *      for the inventory: the list of all sandboxes of that worker. The same step repairs a lost heartbeat.
 *   3. `applyChange` takes each sandbox whose status is new to the leader, from a heartbeat or an inventory.
 *      `discover` creates the record of one that an earlier leader started.
 *   4. `adoptStatus` moves the record to the reported state. If that is `ready`, `adoptReady` publishes the
 *      endpoint: it is added to `s.writer`, whose next batch goes to the data planes.
 *
 * Two more steps make sure that nothing is stopped only because the leader has no report of it yet:
 *
 *   5. `onEndpointSync`: each data plane sends the endpoints that it uses. The leader records them as
 *      `unconfirmed`, counts them towards the scale, and so learns of workers that have not reported.
 *   6. `mayEndReconstruction` waits until every known worker has sent its inventory or has timed out, and at
 *      least for that timeout (`suspicionMs`, 3 s by default). `endReconstruction` then sets
 *      `s.isReconstructed`, withdraws the endpoints that no worker has confirmed, and stops the sandboxes of
 *      deleted revisions.
 *
 * Until `s.isReconstructed` is set, the leader scales nothing down, stops no sandbox to make room, starts no
 * task (a sandbox that runs a command), and paces each revision's starts. So a cold start waits for the end
 * if it needs another sandbox's room, or if its function allows only one instance (rollouts/stop-first.ts).
 * So does any start after the first under a quota. A revision with a concurrency limit may also wait for a
 * data plane to enforce it (sandboxes/ownership.ts). The leader still withdraws an endpoint whose worker is
 * dead or reports that the sandbox has ended. A worker that reports after the end takes steps 2 to 4 like any
 * other.
 *
 * The API, the events and the metrics call the end of reconstruction `reconciled`.
 * test/property/recovery/recovery.test.ts states and tests what a failover must preserve.
 */
import type { DataPlaneId, WorkerId } from '../../lib/ids.ts';
import type { SandboxChange } from '../fleet/worker-view.ts';
import type { EndpointSync } from '../model/messages/data-plane-report.ts';
import type { SandboxStatus } from '../model/sandbox.ts';
import { AWAITS_LEADER } from '../model/task.ts';
import type { WorkerReport } from '../model/messages/worker-report.ts';
import { decideAfterReport, watchScale } from './agenda/agenda.ts';
import { superviseSoon } from './agenda/tasks.ts';
import { wantInventory } from './cluster/inventories.ts';
import { workerNode } from './cluster/roster.ts';
import { edit } from './edit.ts';
import {
  hasEndpoint,
  NO_QUOTAS,
  NO_RESOURCES,
  type Placed,
  type PlacedTask,
  type Sandbox,
  type WorkerNode,
} from './nodes.ts';
import { admitDataPlane } from './reports/data-planes.ts';
import { forgetUnseen, gone, vanish } from './reports/ended-sandboxes.ts';
import { followMissedMoves } from './reports/volumes.ts';
import { isSilent } from './reports/worker-liveness.ts';
import { acceptInventory, finishReport, mergeReport } from './reports/workers.ts';
import { publish } from './rollouts/handover.ts';
import { isOutdated, noteSecrets, publishWithheld, withdrawWithheld } from './rollouts/outdated.ts';
import { advanceRollouts, inheritRollout } from './rollouts/rollout.ts';
import { proceed, settleTrial } from './rollouts/trials.ts';
import { addServer, addTask, followStatus, noteOwner, noteReady } from './sandboxes/lifecycle.ts';
import { mark } from './sandboxes/marks.ts';
import { notePaused, notePauseEnded, noteResumed } from './sandboxes/pausing.ts';
import { sweepOrphan, withdrawEndpoint } from './sandboxes/withdrawal.ts';
import { noteDiscarded } from './sandboxes/written.ts';
import { notePostponed } from './scaling/cpu-limit.ts';
import { hastenRound } from './scaling/rounds.ts';
import { replaceForeign } from './scaling/scaling.ts';
import { resumeRollouts } from './scaling/taking-over.ts';
import type { LeaderState } from './state.ts';

/**
 * Step 2. Handles a hello, a heartbeat or a part of an inventory.
 * @returns whether revisions that wait for room may have some now, for example because the worker is new
 */
export function onWorkerReport(s: LeaderState, id: WorkerId, report: WorkerReport): boolean {
  const node = workerNode(s, id);
  const wasDescribed = isDescribed(node);
  const merged = mergeReport(s, node, report);
  if (merged === undefined) return false;
  const { changes, inventoried, needInventory } = merged.result;
  for (const change of changes) applyChange(s, node, change);
  if (inventoried) acceptInventory(s, node);
  if (!wasDescribed && isDescribed(node)) followMissedMoves(s, node);
  forgetUnseen(s, node);
  if (needInventory) wantInventory(s, node);
  finishReport(s, node, merged.heartbeat);
  return merged.mayHaveRoom;
}

/** Whether the leader has a worker's sandboxes and its offers, which may arrive in either order. */
const isDescribed = ({ view }: WorkerNode): boolean => view.hasInventory && view.info !== undefined;

/** Step 3. Applies one sandbox's new status, or its absence, to the leader's record of it. */
function applyChange(s: LeaderState, node: WorkerNode, change: SandboxChange): void {
  const { before, after } = change;
  const id = (after ?? before)?.id;
  if (id === undefined) return;
  if (before?.state === 'paused') notePauseEnded(s, node, before, after?.reason ?? '');
  const placed = s.sandboxes.placed.get(id);
  if (placed !== undefined && !isAbout(placed, node, after)) return;
  if (after === undefined || after.state === 'gone') {
    if (after !== undefined) noteDiscarded(s, after);
    if (s.rollouts.trials.has(id)) settleTrial(s, id, after);
    if (placed !== undefined) gone(s, placed, after);
    return;
  }
  if (placed?.kind === 'task') return adoptTaskStatus(s, placed, after, s.nowMs);
  if (after.task !== undefined) {
    const origin = { id, worker: node, state: 'starting', quotas: s.quotasOf(after.task.function) } as const;
    return adoptTaskStatus(s, addTask(s, origin, after.task), after, s.startedMs);
  }
  if (after.state === 'paused') {
    notePaused(s, node, after);
    if (placed !== undefined) vanish(s, placed, 'it is paused');
    return;
  }
  adoptStatus(s, placed ?? discover(s, node, after), after);
  withdrawWithheld(s);
}

/**
 * False if the status cannot be about this record: the record is on another worker, or only the status is a
 * task's.
 */
function isAbout(placed: Sandbox, worker: WorkerNode, status: SandboxStatus | undefined): boolean {
  return (
    placed.worker === worker &&
    (placed.kind === 'task' || status?.task === undefined || status.state === 'gone')
  );
}

/**
 * Creates the record of a sandbox that the worker has and the leader does not know. If it runs with outdated
 * secrets, it is withheld: it is published only if a data plane still uses it.
 */
function discover(s: LeaderState, worker: WorkerNode, status: SandboxStatus): Placed {
  const node = s.revisions.get(status.revision);
  const placed = addServer(s, {
    id: status.id,
    revision: status.revision,
    worker,
    state: 'starting',
    quotas: node?.quotas ?? NO_QUOTAS,
    resources: node?.spec.sandbox.resources ?? NO_RESOURCES,
    owner: status.owner,
    graceMs: node?.spec.routing.timeoutMs ?? 0,
    readySinceMs: status.state === 'ready' ? Number.NEGATIVE_INFINITY : undefined,
  });
  if (isOutdated(s, placed, status)) mark(s, placed, 'withheld');
  return placed;
}

/** Step 4. Moves the record to the state that the worker reports. */
function adoptStatus(s: LeaderState, placed: Placed, status: SandboxStatus): void {
  const hadEndpoint = hasEndpoint(placed);
  watchScale(s, placed.revision);
  noteOwner(placed, status);
  noteSecrets(s, placed, status);
  if (!followStatus(s, placed, status)) return;
  if (status.state === 'ready') adoptReady(s, placed, status);
  else if (status.state === 'starting' && status.busyCores !== undefined)
    notePostponed(s, placed, status.busyCores);
  else if (status.state === 'starting' && status.reason !== '') proceed(s, placed, status.reason);
  // This leader did not order the stop: an earlier leader did, or the worker is shutting down.
  else if (status.state === 'draining' && hadEndpoint) withdrawEndpoint(s, placed);
}

/**
 * Publishes the endpoint of a ready sandbox, unless it is a deployment's trial or its revision is deleted.
 */
function adoptReady(s: LeaderState, placed: Placed, status: SandboxStatus): void {
  noteReady(placed, status, s.nowMs);
  s.starts.ready(placed.id, status.startStages, s.nowMs, status.resumes !== undefined);
  noteResumed(s, status);
  if (s.rollouts.trials.has(placed.id)) return settleTrial(s, placed.id, status);
  const revision = s.revisions.get(placed.revision);
  if (revision === undefined) {
    // The revision is deleted. The end of reconstruction stops such sandboxes, but this one was reported
    // later.
    if (s.isReconstructed) sweepOrphan(s, placed);
    return;
  }
  if (status.resumes === undefined) edit(revision).notCloned = status.notCloned;
  publish(s, revision, placed);
  if (s.sandboxes.moving.size > 0) decideAfterReport(s, placed.revision);
}

/** A task is a sandbox that runs a command. It has no endpoint, so there is nothing to publish. */
function adoptTaskStatus(
  s: LeaderState,
  placed: PlacedTask,
  status: SandboxStatus,
  readySinceMs: number,
): void {
  superviseSoon(s, placed.task.function);
  if (!followStatus(s, placed, status)) return;
  const { state, reason } = status;
  if (state === 'ready') noteReady(placed, status, readySinceMs);
  if (state === 'starting' && reason !== '' && reason !== AWAITS_LEADER)
    s.sandboxEvent('pulling', placed, reason);
}

/**
 * Step 5. Records the endpoints that a data plane still uses and no worker has reported yet. They count
 * towards the scale, so that the leader does not start the same sandboxes again.
 */
export function onEndpointSync(s: LeaderState, id: DataPlaneId, sync: EndpointSync): void {
  const node = admitDataPlane(s, id, sync.incarnation);
  if (node === undefined || s.isReconstructed) return;
  for (const id of sync.workers) workerNode(s, id);
  for (const endpoint of sync.endpoints) {
    const known = s.sandboxes.placed.get(endpoint.sandbox);
    if (known !== undefined) {
      if (known.kind === 'server') publishWithheld(s, known);
      continue;
    }
    const worker = workerNode(s, endpoint.worker);
    if (worker.view.hasInventory || worker.state === 'dead') {
      // The worker is dead or its inventory lacks the sandbox, so the data plane must stop using the
      // endpoint.
      s.writer.withdraw(endpoint.sandbox, endpoint.revision);
      continue;
    }
    const revision = s.revisions.get(endpoint.revision);
    addServer(s, {
      id: endpoint.sandbox,
      revision: endpoint.revision,
      worker,
      state: 'unconfirmed',
      address: endpoint.address,
      resources: revision?.spec.sandbox.resources ?? NO_RESOURCES,
      quotas: revision?.quotas ?? NO_QUOTAS,
      owner: endpoint.owner,
      graceMs: 0,
      readySinceMs: Number.NEGATIVE_INFINITY,
    });
  }
}

/**
 * Step 6. True once the leader has waited for every worker that it knows. Workers that nobody has named get
 * one suspicion interval to report, which counts only while the leader is connected to NATS.
 */
export function mayEndReconstruction(s: LeaderState): boolean {
  if (s.isReconstructed || !s.busUp) return false;
  if (s.nowMs - Math.max(s.startedMs, s.busUpSinceMs) < s.options.suspicionMs) return false;
  for (const worker of s.cluster.workers.values()) {
    // A worker stays `silent`, instead of dead, when many fall silent together, which suggests a network
    // fault. Its sandboxes may still serve, and ending now would make data planes drop all their endpoints.
    if (worker.state === 'silent' && !worker.view.hasInventory) return false;
    if (worker.state === 'alive' && !worker.view.hasInventory && !isSilent(s, worker)) return false;
  }
  return true;
}

/**
 * From now on the leader's records count as complete: a data plane drops any endpoint that a snapshot of them
 * lacks. This removes what no worker has confirmed, and resumes scaling and the predecessor's rollouts.
 */
export function endReconstruction(s: LeaderState): void {
  edit(s).isReconstructed = true;
  s.progress.reconstructed(s.nowMs);
  s.writer.complete();
  withdrawWithheld(s);
  let swept = 0;
  for (const placed of [...s.sandboxes.placed.values()]) {
    if (placed.kind === 'task') continue;
    const { worker } = placed;
    if (placed.state === 'unconfirmed' && worker.view.hasInventory) {
      sweep(s, placed, 'no worker reported it');
      swept++;
    } else if (placed.state === 'unconfirmed' && worker.state === 'dead') {
      sweep(s, placed, 'its worker is dead');
      swept++;
    } else if (sweepOrphan(s, placed)) swept++;
  }
  for (const node of s.revisions.touched()) {
    if (node.placed.size > 0 || node.min > 0) watchScale(s, node.id);
    inheritRollout(s, node);
    replaceForeign(s, node);
  }
  resumeRollouts(s, s.liveDataPlanes());
  advanceRollouts(s);
  hastenRound(s);
  const after = Math.round(s.nowMs - s.startedMs);
  s.event(
    'reconciled',
    `term ${s.options.fence.term}`,
    `state rebuilt in ${after} ms (workers: ${s.cluster.workers.size}, stale sandboxes removed: ${swept})`,
  );
}

function sweep(s: LeaderState, placed: Placed, why: string): void {
  s.sandboxEvent('swept', placed, why);
  vanish(s, placed, why);
}

/**
 * A data plane counts as live for a lease after each report. Once this leader has been connected for a whole
 * lease, a data plane that has not reported holds no lease of an earlier leader either. This sets
 * `s.oldLeasesOver`, for which withdrawals and rollouts wait.
 */
export function noteOldLeases(s: LeaderState): void {
  if (s.busUp && s.nowMs - Math.max(s.startedMs, s.busUpSinceMs) >= s.options.leaseMs)
    edit(s).oldLeasesOver = true;
}
