/**
 * Finds the worker for a trial. If none has room, idle sandboxes stop, and the trial waits for that.
 *
 *   TW1  the last sandbox that serves the function does not stop for the trial of a new revision, unless it is idle and only its
 *        reservation is in the way;
 *   TW2  if the size is in doubt, only a start can tell: the kernel kills a trial first (core/worker/kill-score.ts). It is then repeated
 *        with more room;
 *   TW3  busy sandboxes give way only to the revision itself, so a trial that needs their room is skipped;
 *   TW4  a trial that fits only in place of the function's last sandbox fails, with the hint `--stop-first`.
 */
import { isFullHost } from '../../model/memory.ts';
import { LAST_RESERVE_MIB } from '../../worker/host-room.ts';
import { EVICTION_MS, makeRoomToDeploy, victimsOf } from '../capacity/make-room.ts';
import { lastSizeOf } from '../capacity/memory.ts';
import type { Need } from '../capacity/needs.ts';
import { haveExited } from '../capacity/promises.ts';
import { GROWTH_AFTER_KILL, RevisionSize } from '../capacity/revision-size.ts';
import { wouldFit } from '../capacity/successors.ts';
import {
  fitRequestOf,
  type NamedSpec,
  type Placed,
  type Sandbox,
  type Trial,
  type TrialPlan,
  type WorkerNode,
} from '../nodes.ts';
import { provenHosts, troublesFor } from '../placing/avoidance.ts';
import { inReserve, place } from '../placing/placing.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

/** Other starts may take the room, or sandboxes may be slow to exit. After this time, the trial is skipped. */
const LONGEST_WAIT_MS = 10_000;

/** The kernel has killed the trial on a full host. That is no failure of the function, so it is repeated with more room. */
export const wasCrowdedOut = (first: Trial | undefined): boolean => isFullHost(first?.failure?.reason);

export type TrialRoom =
  | { readonly kind: 'worker'; readonly worker: WorkerNode; readonly sizeMiB: number }
  /** Sandboxes are stopping, and `waitingTrials` has the trial. */
  | { readonly kind: 'waiting' }
  /** `busy`: TW3. `not-twice`: TW4. */
  | { readonly kind: 'full' | 'busy' | 'not-twice'; readonly why: string };

type TrialNeed = Need & { readonly leastMiB: number };

/** @param first the failed trial that this one repeats */
export function roomForTrial(
  s: LeaderState,
  trial: number,
  plan: TrialPlan,
  first: Trial | undefined,
): TrialRoom {
  const { uid, name, number, spec } = plan;
  const record = s.revisions.function(uid);
  const sole = s.rollouts.soleTrials.get(trial);
  const placeAs = (named: NamedSpec): WorkerNode | string =>
    place(s, named, s.placer.newTurn(), {
      troubles: troublesFor(s, name, spec),
      proven: sole?.proven ?? provenHosts(s, record, number),
      mayMove: first === undefined && sole === undefined,
      record,
    });
  const need = needOf(s, plan, first);
  const { sizeMiB = 0 } = need.request;
  const sized = { name, spec, sizeMiB };
  const waiting = s.rollouts.waitingTrials.get(trial);
  edit(s.rollouts).waitingTrials.delete(trial);
  const usual = placeAs(sized);
  if (typeof usual !== 'string') return { kind: 'worker', worker: usual, sizeMiB };
  const { sinceMs = s.nowMs, evictedMs = Number.NEGATIVE_INFINITY, victims = [] } = waiting ?? {};
  const mayWait = s.nowMs - sinceMs < LONGEST_WAIT_MS && (first === undefined || wasCrowdedOut(first));
  const isEvicting = s.nowMs - evictedMs < EVICTION_MS && !haveExited(s, victims);
  const further = (mayWait && !isEvicting ? makeRoomToDeploy(s, need)?.sandboxes : undefined) ?? [];
  const all = [...victims, ...further];
  if (mayWait && !haveExited(s, all)) {
    const lastMs = further.length > 0 ? s.nowMs : evictedMs;
    edit(s.rollouts).waitingTrials.set(trial, { plan, first, sinceMs, evictedMs: lastMs, victims: all });
    return { kind: 'waiting' };
  }
  const isBusy = !haveExited(s, all) || victimsOf(s, { ...need, kind: 'requests' }) !== undefined;
  const worker = placeAs(inReserve(s, sized, isBusy ? need.knownMiB : need.leastMiB));
  if (typeof worker !== 'string') return { kind: 'worker', worker, sizeMiB };
  return { kind: isBusy ? 'busy' : fitsOnlyOnce(s, plan, need) ? 'not-twice' : 'full', why: worker };
}

function needOf(s: LeaderState, plan: TrialPlan, first: Trial | undefined): TrialNeed {
  const { uid, name, spec } = plan;
  const last = lastSizeOf(s, s.revisions.function(uid));
  const size = new RevisionSize(spec.sandbox);
  size.inherit(last);
  // Another function may have filled the host, so a large room proves little.
  const killedMiB =
    first !== undefined && wasCrowdedOut(first)
      ? Math.min(first.roomMiB + LAST_RESERVE_MIB, 2 * first.sizeMiB)
      : 0;
  const serving = replacedBy(s, plan);
  // Without jails, the largest process is killed first, and that is the one that serves.
  const isUnguarded = serving.some(({ worker }) => !worker.isolates);
  const leastMiB = Math.max(killedMiB, isUnguarded ? (last?.leastMiB(s.nowMs) ?? 0) : 0);
  const knownMiB = Math.max(size.knownMiB(true, s.nowMs), GROWTH_AFTER_KILL * killedMiB, leastMiB);
  return {
    kind: 'trial',
    request: fitRequestOf({ name, spec, sizeMiB: Math.max(knownMiB, size.expectedMiB(true)) }),
    knownMiB,
    // After a kill, nothing suggests that the new code is smaller than the old.
    leastMiB: killedMiB > 0 ? Math.max(leastMiB, last?.leastMiB(s.nowMs) ?? 0) : leastMiB,
    isDeploying: (other) => other === uid && serving.length > 0,
  };
}

/** The ready sandboxes of the function. None if the trial is only for new secrets, which can replace a sandbox in its own room (OU3). */
function replacedBy(s: LeaderState, { uid, number }: TrialPlan): Placed[] {
  const record = s.revisions.function(uid);
  if (record === undefined || record.revisions.some((one) => one.number === number)) return [];
  return s.revisions
    .touchedOf(record)
    .flatMap(({ placed }) => [...placed].filter(({ state }) => state === 'ready'));
}

/** Whether it needs the room of the function's only sandbox, even if all others stopped that no minimum keeps. */
function fitsOnlyOnce(s: LeaderState, plan: TrialPlan, { leastMiB }: TrialNeed): boolean {
  const [only, ...others] = replacedBy(s, plan);
  if (!s.closed || only === undefined || others.length > 0) return false;
  const least = { name: plan.name, spec: plan.spec, sizeMiB: leastMiB };
  const mayEnd = (one: Sandbox): one is Placed => {
    if (one.kind === 'task' || one === only) return false;
    const node = s.revisions.peek(one.revision);
    return node === undefined || node.placed.size > node.min;
  };
  const fitsLater = (worker: WorkerNode): boolean =>
    wouldFit(least, worker, [...worker.placed.values()].filter(mayEnd));
  return wouldFit(least, only.worker, [only]) && !s.cluster.roster.some(fitsLater);
}
