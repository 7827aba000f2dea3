/**
 * Decides when a revision without any sandbox may have another one's last sandbox, although that is in use.
 * ranks.ts asks here for the rank `turn`. The revision that waits is the taker, and the other is the giver.
 *
 *   TN1  In a full quota, they take turns: a sandbox gives way once it has served for five seconds.
 *   TN2  On full workers, a busy last sandbox stays, because it may have taken minutes to load. One that
 *        would be idle without its streams (idle.ts) stays only for their grace period, which begins when a
 *        taker first waits (sandboxes/closing.ts).
 *   TN3  Room that a function loses by TN2 is only lent, or busy takers would keep it down for ever. The
 *        sandboxes that start on that worker afterwards take turns with its next request. A new leader knows
 *        no such loan.
 */
import type { Placed, RevisionNode } from '../nodes.ts';
import { waiterOf } from '../sandboxes/closing.ts';
import { isPublished } from '../sandboxes/stalled.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import type { Need } from './needs.ts';

/**
 * A sandbox's turn lasts `ms`, plus a step for each revision in its quota that has waited longer than the
 * taker.
 */
const TURN = { ms: 5_000, stepMs: 500, steps: 8 } as const;
/** A loan ends after this time without a request to its giver, which then waits like any idle function. */
const LOAN_MS = 300_000;

/**
 * Returns how long a sandbox must have served before this taker may have its place. Each revision that has
 * waited longer adds a step, so that it gets the sandbox first. If it cannot use that room, it delays this
 * taker only by that step.
 */
export function turnMs({ taker, quota, share = 1, isRepeated }: Need): number | undefined {
  if (share > 1 || isRepeated === true) return undefined;
  let ahead = 0;
  for (const [other, { has }] of quota?.waiting ?? []) {
    if (other === taker || ahead === TURN.steps) break;
    if (has === 0) ahead++;
  }
  return TURN.ms + ahead * TURN.stepMs;
}

/** Whether the sandbox takes turns with the need's taker. victims.ts spares it during its grace period. */
export function takesTurns(s: LeaderState, placed: Placed, { taker, quota }: Need): boolean {
  if (quota !== undefined) return true;
  const giver = s.revisions.peek(placed.revision);
  if (taker === undefined || giver === undefined) return false;
  const loan = s.capacity.loans.get(taker.record.uid);
  const isLent = loan?.worker === placed.worker && (placed.readySinceMs ?? s.nowMs) > loan.sinceMs;
  return isLent || (waiterOf(s, placed) === 'neighbour' && hasOnlyStreams(giver));
}

const hasOnlyStreams = ({ load, streams }: RevisionNode): boolean => load <= streams;

/** Notes the loans for victims of the rank `turn` on a worker (TN3). */
export function noteLoans(s: LeaderState, victims: readonly Placed[]): void {
  for (const { revision, worker } of victims) {
    const giver = s.revisions.peek(revision);
    if (giver !== undefined && hasOnlyStreams(giver))
      edit(s.capacity).loans.set(giver.record.uid, { worker, sinceMs: s.nowMs });
  }
}

/** Ends the loans whose giver serves again, or has had no request for long. Call this on each tick. */
export function endLoans(s: LeaderState): void {
  for (const uid of s.capacity.loans.keys()) {
    const record = s.revisions.function(uid);
    const nodes = record === undefined ? [] : s.revisions.touchedOf(record);
    const isIdle = nodes.every(({ load, busyMs }) => load === 0 && s.nowMs - busyMs >= LOAN_MS);
    if (isIdle || nodes.some((node) => isPublished(s, node))) edit(s.capacity).loans.delete(uid);
  }
}
