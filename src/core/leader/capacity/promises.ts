/**
 * Keeps the room of withdrawn busy sandboxes for the revision that they were withdrawn for. Their own
 * revision still has load, and would otherwise start a new sandbox in that room as soon as it is free.
 * Kubernetes does the same with a nominated pod.
 *
 * A promise counts as allocated in its pool, which is a worker or a quota, so no other start fits there.
 * seek-room.ts and last-sandbox.ts make promises. scaling/starting.ts redeems one when it starts the sandbox,
 * and the leader's tick ends those that are no longer needed. Promises are not stored, so a new leader
 * decides again.
 */
import {
  isEnding,
  WorkerNode,
  type Placed,
  type Preemption,
  type QuotaNode,
  type RevisionNode,
} from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

/** Reserves room for one start of the revision in the pool of the preemption. */
export function promiseRoom(s: LeaderState, node: RevisionNode, preemption: Preemption): void {
  edit(s.capacity).preemptions.set(node, [...(s.capacity.preemptions.get(node) ?? []), preemption]);
  promise(preemption, 1);
}

/** Returns the revision's open promises in this quota, or without a quota those on workers. */
export function promisesTo(s: LeaderState, node: RevisionNode, quota: QuotaNode | undefined): Preemption[] {
  const all = s.capacity.preemptions.get(node) ?? [];
  return all.filter((preemption) =>
    quota === undefined ? isOnWorker(preemption) : preemption.pool === quota,
  );
}

const isOnWorker = (preemption: Preemption): preemption is Preemption & { readonly pool: WorkerNode } =>
  preemption.pool instanceof WorkerNode;

/**
 * Redeems a promise whose room is free now.
 * @returns the worker on which the caller must start the sandbox, or undefined if there is no such promise
 */
export function takePromisedRoom(s: LeaderState, node: RevisionNode): WorkerNode | undefined {
  const preemptions = s.capacity.preemptions.get(node);
  if (preemptions === undefined) return undefined;
  const free = preemptions
    .filter(isOnWorker)
    .filter(({ pool, request }) => pool.wouldFit(request, pool.used));
  return takeOneOf(s, node, free)?.pool;
}

/** Redeems one promise in each of the revision's quotas. Call this when it has started a sandbox. */
export function takePromisedQuota(s: LeaderState, node: RevisionNode): void {
  for (const quota of node.quotas)
    takeOneOf(s, node, s.capacity.preemptions.get(node)?.filter(({ pool }) => pool === quota) ?? []);
}

function takeOneOf<Promised extends Preemption>(
  s: LeaderState,
  node: RevisionNode,
  free: readonly Promised[],
): Promised | undefined {
  const preemption = free.find(({ sandboxes }) => haveExited(s, sandboxes)) ?? free[0];
  if (preemption === undefined) return undefined;
  edit(s.capacity).preemptions.set(
    node,
    s.capacity.preemptions.get(node)?.filter((other) => other !== preemption) ?? [],
  );
  promise(preemption, -1);
  return preemption;
}

function promise({ pool, request }: Preemption, times: 1 | -1): void {
  pool.promise(request.resources, times, request.sizeMiB ?? 0);
}

/**
 * Ends the promises of revisions that no longer lack room, and those whose victims have exited without the
 * room being used, or have returned to service. A revision that is about to be decided keeps its promises for
 * that decision.
 */
export function endPromises(s: LeaderState): void {
  for (const [node, preemptions] of s.capacity.preemptions) {
    if (s.scaling.postponed.has(node.id) || s.agenda.arrived.has(node.id)) continue;
    const isWaiting = s.revisions.peek(node.id) === node && node.obstacle?.kind === 'room';
    const open = preemptions.filter(
      ({ sandboxes }) => isWaiting && sandboxes.every(isEnding) && !haveExited(s, sandboxes),
    );
    for (const preemption of preemptions) if (!open.includes(preemption)) promise(preemption, -1);
    if (open.length === 0) edit(s.capacity).preemptions.delete(node);
    else edit(s.capacity).preemptions.set(node, open);
  }
}

/** Whether all of these sandboxes have ended, so that their room is free. */
export const haveExited = (s: LeaderState, sandboxes: readonly Placed[]): boolean =>
  sandboxes.every(({ id }) => !s.sandboxes.placed.has(id));
