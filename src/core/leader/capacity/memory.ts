/**
 * Placement by the memory that hosts really have free. It is a second check, beside reservations and quotas
 * (docs/internals/adr/0079-measured-memory.md).
 *
 *   MM1  a start needs its revision's size beyond its host's reserve. Otherwise it goes elsewhere, makes room, or waits;
 *   MM2  a revision's first sandbox, and those of its minimum, are essential. If no other sandbox gives way, they may use the reserve,
 *        and need only the least size;
 *   MM3  a start that its worker holds for lack of memory is canceled, so that MM1 decides again;
 *   MM4  when running sandboxes grow into the reserve, idle ones stop (idle.ts).
 */
import type { FunctionRecord } from '../../model/function.ts';
import type { MemoryUsage } from '../../model/worker-report.ts';
import { fits } from '../../placement/filter.ts';
import { fitRequestOf, type NamedSpec, type RevisionNode, type WorkerNode } from '../nodes.ts';
import { isRoomToCome } from '../rollouts/handover.ts';
import { withdraw } from '../sandboxes/withdrawal.ts';
import { leavingOf } from '../scaling/draining.ts';
import { scaleOf } from '../scaling/scale.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { hasIdle, relieveHost } from './idle.ts';
import { hasGivers } from './preemption.ts';

/** MM2: longer than the patience of preemption.ts; and while withdrawn sandboxes finish their requests. */
const PATIENCE_MS = { usual: 750, whileWithdrawing: 3_000 } as const;
/** A revision that lacks room is decided several times a second. After a longer pause, its wait begins again. */
const LACK_ENDS_MS = 1_000;

export function noteSizes(s: LeaderState, { revisions, largest, least }: MemoryUsage): void {
  for (const [i, id] of revisions.entries()) {
    const largestMiB = largest[i];
    if (largestMiB !== undefined) s.revisions.get(id)?.size.observe(largestMiB, least[i] ?? 0, s.nowMs);
  }
}

/** The size of the function's latest measured revision. */
export function lastSizeMiB(s: LeaderState, record: FunctionRecord | undefined): number | undefined {
  const revisions = record === undefined ? [] : s.revisions.touchedOf(record);
  return revisions.findLast(({ size }) => size.usualMiB !== undefined)?.size.usualMiB;
}

/** Workers of one host report the same memory, so they share the count of its starts. */
export function joinHost(s: LeaderState, worker: WorkerNode): void {
  const starts = s.capacity.hostStarts.get(worker.host) ?? worker.hostStarts;
  edit(s.capacity).hostStarts.set(worker.host, starts);
  edit(worker).hostStarts = starts;
}

/** MM3, MM4. Call this after the changes of each report of a worker that measures its host. */
export function reviewMemory(s: LeaderState, worker: WorkerNode): void {
  if (!s.closed) return;
  for (const start of worker.starting)
    if (start.kind === 'server' && worker.view.sandboxes.get(start.id)?.lacksMemory === true)
      withdraw(s, start, 0, `${worker.id} has no free memory for it`);
  relieveHost(s, worker);
}

/** MM2. Call this each time that a start has found no room. */
export function mayUseReserve(s: LeaderState, node: RevisionNode): boolean {
  const { ready, starting } = scaleOf(s, node);
  const kept = Math.max(1, node.min);
  if (ready + starting - leavingOf(s, node).length >= kept) return false;
  // Nothing gives way to a replacement, or during reconstruction.
  if (ready + starting >= kept || !s.closed) return true;
  const isLasting = node.lack !== undefined && s.nowMs - node.lack.seenMs < LACK_ENDS_MS;
  const sinceMs = isLasting ? node.lack.sinceMs : s.nowMs;
  edit(node).lack = { sinceMs, seenMs: s.nowMs };
  const isEvicting = node.evictions.some(({ sandboxes }) =>
    sandboxes.some(({ id }) => s.sandboxes.placed.has(id)),
  );
  if (isEvicting || s.capacity.preemptions.has(node) || isRoomToCome(s, node))
    return s.nowMs - sinceMs >= PATIENCE_MS.whileWithdrawing;
  return s.nowMs - sinceMs >= PATIENCE_MS.usual || !(hasIdle(s) || hasGivers(s));
}

/** MM2. It asks for as much of its size as any worker has, so that it gets the emptiest host. */
export function inReserve(s: LeaderState, named: NamedSpec, leastMiB: number): NamedSpec {
  const { name, spec, sizeMiB = 0 } = named;
  const request = fitRequestOf({ name, spec });
  let mostMiB = 0;
  for (const worker of s.cluster.roster)
    if (fits(worker, request)) mostMiB = Math.max(mostMiB, worker.lastMiB);
  return { name, spec, sizeMiB: Math.max(leastMiB, Math.min(sizeMiB, mostMiB)), mayUseReserve: true };
}
