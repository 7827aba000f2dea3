/**
 * The leader's part of pausing (docs/internals/adr/0033-paused-sandboxes.md). With `keepPaused`, a sandbox
 * that is no longer needed is frozen instead of stopped. The next create command for its revision on that
 * worker resumes it, which is much quicker than a boot. Templates, from which a worker forks sandboxes, are
 * tracked in the same way.
 *
 * withdrawal.ts asks `isToPause` before it sends a drain command. ../reconstruction.ts passes on the workers'
 * reports, and placement asks which workers can resume or fork. Each worker decides by itself which sandbox
 * it resumes, and which it evicts for memory or age.
 *
 *   PA1  A sandbox is paused only if it is healthy, was stopped for falling load or for its room, and its
 *        revision has traffic or a tag, by which callers reach it directly. Any other would not be wanted
 *        again.
 *   PA2  A paused sandbox keeps its address, and the kernel still accepts connections there. So it is paused
 *        only if every data plane that may know the address has acknowledged the withdrawal. That includes
 *        the one that enforces its concurrency limit, or two data planes would dispatch to it after a resume.
 *   PA3  Paused sandboxes and templates are evicted when their revision has neither traffic nor a tag, and
 *        after new secrets or a restart. They get ten seconds to exit. A new leader evicts nothing during
 *        reconstruction, while its knowledge is partial.
 */
import { limits } from '../../../lib/limits.ts';
import { isInUse } from '../../model/function.ts';
import { bootMsOf, isSameOwner, type SandboxStatus } from '../../model/sandbox.ts';
import { fits, type Candidate } from '../../placement/filter.ts';
import type { Spread } from '../../placement/spread.ts';
import { fitRequestOf, type Placed, type RevisionNode, type WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import type { PausedIndex, PausedSandbox } from './paused-index.ts';

const NO_WORKERS: readonly WorkerNode[] = [];

/**
 * Whether a withdrawn sandbox is paused instead of stopped (PA1, PA2). Call this when every live data plane
 * has acknowledged the withdrawal.
 */
export function isToPause(s: LeaderState, placed: Placed): boolean {
  const node = placed.mayPause ? s.revisions.get(placed.revision) : undefined;
  if (!node?.spec.sandbox.keepPausedMs || !isInUse(node.record, node)) return false;
  const { id, worker, owner, readySinceMs = Number.NEGATIVE_INFINITY } = placed;
  const hasRefused = s.sandboxes.confirmed.has(placed) || worker.rechecked.has(id);
  if (hasRefused || s.sandboxes.moving.has(placed)) return false;
  for (const { live, heardMs } of s.cluster.dataPlanes.values())
    if (!live && heardMs + s.options.leaseMs >= readySinceMs) return false;
  if (owner === undefined) return true;
  const dataPlane = s.cluster.dataPlanes.get(owner.dataPlane);
  return dataPlane?.live === true && isSameOwner(owner, { ...owner, incarnation: dataPlane.incarnation });
}

/** Returns the index for this status: that of templates, or that of paused sandboxes. */
export const indexOf = (s: LeaderState, { isTemplate }: SandboxStatus): PausedIndex =>
  isTemplate === true ? edit(s.sandboxes).templates : edit(s.sandboxes).paused;

/** Records a paused sandbox or a template that a worker has reported. */
export function notePaused(s: LeaderState, worker: WorkerNode, status: SandboxStatus): void {
  const { id, revision, pid, isTemplate, trial } = status;
  // The template of a trial has no revision yet. Its worker ends it with the trial.
  if (isTemplate === true && trial) return;
  const placed = s.sandboxes.placed.get(id);
  // A new leader also finds the sandboxes that its predecessors paused. Those get no second event.
  if (placed?.kind === 'server' && placed.mayPause)
    s.sandboxEvent('paused', { id, revision }, `on ${worker.id}`);
  indexOf(s, status).add({ id, revision, worker, pid, isEnding: false });
}

/**
 * Removes a sandbox that is no longer paused from its index, and writes an event if it was evicted.
 * @param reason why it was evicted. Empty: it was resumed, or the report was lost
 */
export function notePauseEnded(
  s: LeaderState,
  worker: WorkerNode,
  paused: SandboxStatus,
  reason: string,
): void {
  indexOf(s, paused).delete(paused);
  if (reason === '' || paused.trial) return;
  s.sandboxEvent('evicted', paused, reason);
  edit(worker).evictedMs = s.nowMs;
  const node = s.revisions.peek(paused.revision);
  if (node !== undefined) edit(node).evictedMs = s.nowMs;
}

/** Writes an event if the sandbox became ready by a resume. */
export function noteResumed(s: LeaderState, { id, revision, resumes, startStages }: SandboxStatus): void {
  if (resumes === undefined || startStages.length === 0) return;
  s.sandboxEvent('resumed', { id, revision }, `from ${resumes} in ${bootMsOf(startStages).toFixed(1)} ms`);
}

/**
 * Returns a worker with room where a create command would resume a sandbox, and of several the best for the
 * spread. Each create that a worker has not reported yet will use up one of its paused sandboxes.
 */
export function workerToResume(
  s: LeaderState,
  node: RevisionNode,
  avoided: { has(worker: Candidate): boolean } | undefined,
  spread: Spread | undefined,
): WorkerNode | undefined {
  const paused = s.sandboxes.paused.of(node.id);
  if (paused.size === 0) return undefined;
  const taken = new Map<WorkerNode, number>();
  for (const { state, worker } of node.placed)
    if (state === 'pending') taken.set(worker, (taken.get(worker) ?? 0) + 1);
  const request = { ...fitRequestOf(node), avoided };
  let best: WorkerNode | undefined;
  for (const { worker, isEnding } of paused.values()) {
    if (isEnding) continue;
    const pending = taken.get(worker) ?? 0;
    if (pending > 0) taken.set(worker, pending - 1);
    if (pending > 0 || !fits(worker, request)) continue;
    if (spread === undefined) return worker;
    if (best === undefined || spread.crowding(worker) < spread.crowding(best)) best = worker;
  }
  return best;
}

/** Returns the workers that have a template of the revision, where a start is only a fork. */
export function clonersOf(s: LeaderState, { id }: RevisionNode): readonly WorkerNode[] {
  const templates = s.sandboxes.templates.of(id);
  if (templates.size === 0) return NO_WORKERS;
  return [...templates.values()].flatMap(({ worker, isEnding }) => (isEnding ? [] : worker));
}

/**
 * Makes the next `evictUnused` check these revisions. Call this when their function's routes, tags or secrets
 * change.
 */
export function recheckPaused(s: LeaderState, revisions: Parameters<PausedIndex['recheck']>[0]): void {
  edit(s.sandboxes).paused.recheck(revisions);
  edit(s.sandboxes).templates.recheck(revisions);
}

/**
 * Evicts the paused sandboxes and templates that can no longer be used (PA3). The leader's tick calls this.
 */
export function evictUnused(s: LeaderState): void {
  if (!s.isReconstructed) return;
  evictUnusedOf(s, edit(s.sandboxes).paused);
  evictUnusedOf(s, edit(s.sandboxes).templates);
}

function evictUnusedOf(s: LeaderState, index: PausedIndex): void {
  for (const revision of index.unchecked) {
    const node = s.revisions.get(revision);
    const isUseful = ({ id, worker }: PausedSandbox): boolean =>
      node !== undefined &&
      isInUse(node.record, node) &&
      node.restarted?.has(id) !== true &&
      worker.view.sandboxes.get(id)?.secretsStamp === node.spec.sandbox.secretsStamp;
    const unused = [...index.of(revision).values()].filter((paused) => !isUseful(paused));
    for (const paused of unused) evict(s, paused);
    if (unused.every(({ isEnding }) => isEnding)) index.unchecked.delete(revision);
  }
}

/** Evicts the revision's paused sandboxes and templates. */
export function evictAll(s: LeaderState, { id }: RevisionNode): void {
  for (const index of [s.sandboxes.paused, s.sandboxes.templates])
    for (const paused of index.of(id).values()) evict(s, paused);
}

function evict(s: LeaderState, paused: PausedSandbox): void {
  const command = { kind: 'drain', sandbox: paused.id, graceMs: limits.evictionGraceMs } as const;
  edit(paused).isEnding ||= s.command(paused.worker, command) > 0;
}
