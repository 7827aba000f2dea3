/**
 * Gives this folder write access to the fields that it owns: the quotas, and the records of the room that is
 * being made. The leader's state is declared readonly everywhere, and `edit(record).field = value` lifts that
 * for the fields below. It changes only the type. No other folder may import this file, so each field has one
 * writing folder (../editing.ts).
 */
import type { Editable } from '../editing.ts';
import type { Placed, QuotaNode, RevisionNode, RoomAttempts, Sandbox, WorkerNode } from '../nodes.ts';
import type { CapacityTables } from './tables.ts';

export function edit(owned: CapacityTables): Editable<CapacityTables>;
export function edit(owned: RevisionNode): Editable<RevisionNode, 'quotas'>;
export function edit(owned: RoomAttempts): Editable<RoomAttempts>;
export function edit(owned: WorkerNode): Editable<WorkerNode, 'hostStarts'>;
export function edit(owned: Placed): Editable<Placed, 'roomFor'>;
export function edit(owned: Sandbox): Editable<Sandbox, 'quotas'>;
export function edit(owned: QuotaNode): Editable<QuotaNode, 'limits'>;
export function edit(owned: object): unknown {
  return owned;
}
