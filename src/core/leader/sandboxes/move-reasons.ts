/** The reason why a sandbox must move. It serves until its replacement is ready (scaling/draining.ts). */
import type { Placed } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import type { MoveReason } from './tables.ts';

type Kind = MoveReason['kind'];

/** A sandbox has one reason. A later kind replaces an earlier one. */
const PRECEDENCE: readonly Kind[] = [
  'retry',
  'compared',
  'crowded',
  'avoided',
  'drain',
  'refusing',
  'outdated',
];

export const movesFor = (s: LeaderState, placed: Placed, kind: Kind): boolean =>
  s.sandboxes.moving.get(placed)?.kind === kind;

export function setMoveReason(s: LeaderState, placed: Placed, reason: MoveReason): void {
  const before = s.sandboxes.moving.get(placed) ?? reason;
  if (PRECEDENCE.indexOf(reason.kind) >= PRECEDENCE.indexOf(before.kind))
    edit(s.sandboxes).moving.set(placed, reason);
}

/** Does nothing if the sandbox moves for another reason. */
export function clearMoveReason(s: LeaderState, placed: Placed, kind: Kind): void {
  if (!movesFor(s, placed, kind)) return;
  edit(s.sandboxes).moving.delete(placed);
  noteDrain(s, placed);
}

/** Call this for a new record, and when its worker's drain begins or ends. */
export function noteDrain(s: LeaderState, placed: Placed): void {
  if (placed.worker.view.draining) setMoveReason(s, placed, { kind: 'drain' });
  else clearMoveReason(s, placed, 'drain');
}
