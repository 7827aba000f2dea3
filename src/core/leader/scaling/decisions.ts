/** The order in which revisions are decided, in slices that fit one turn. */
import type { RevisionId } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { percentOf, type FunctionRecord } from '../../model/function.ts';
import type { LeaderState } from '../state.ts';
import { watchScale } from './agenda.ts';
import { edit } from './edit.ts';
import { observeMore } from './load.ts';
import { evaluate, isPressing, replaceForeign } from './scaling.ts';

/** Call this at the start of a term. */
export function watchMinimums(s: LeaderState, record: FunctionRecord): void {
  for (const { id, spec } of record.revisions)
    if (spec.scaling.min > 0 && percentOf(record, id) > 0) watchScale(s, id);
}

export function renewStarts(s: LeaderState): void {
  edit(s.scaling).startsLeft = limits.startsPerTick;
}

export function decideOnTick(s: LeaderState): void {
  const { postponed, deciding, active } = edit(s.scaling);
  decide(s, postponed, limits.startsPerTick);
  observeMore(s);
  if (s.nowMs >= s.scaling.nextDecideMs && deciding.size === 0) {
    edit(s.scaling).nextDecideMs = s.nowMs + (s.closed ? s.options.decideEveryMs : s.options.coldStartPaceMs);
    for (const id of active.due(s.nowMs)) if (s.closed || isPressing(s, id)) deciding.add(id);
  }
  decide(s, deciding);
}

/** @param hasJoined the worker is new, so revisions that wait for room may have some */
export function decideOnReport(s: LeaderState, hasJoined: boolean): void {
  const { unschedulable, arrived } = edit(s.scaling);
  if (hasJoined) decide(s, unschedulable);
  if (arrived.size > 0) decide(s, arrived);
}

/** The rest waits for the next tick. */
function decide(s: LeaderState, pending: Set<RevisionId>, most: number = limits.decisionsPerTick): void {
  // A copy, because a revision that cannot be satisfied becomes pending again at once.
  const slice: RevisionId[] = [];
  for (const id of pending) if (slice.push(id) === most) break;
  for (const id of slice) {
    if (s.scaling.startsLeft === 0) return;
    pending.delete(id);
    const node = s.revisions.get(id);
    if (node === undefined) edit(s.scaling).active.delete(id);
    else {
      evaluate(s, node);
      replaceForeign(s, node);
    }
  }
}
