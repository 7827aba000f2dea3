/**
 * Gives this folder write access to the fields that it owns: the revisions' counts and durations of requests.
 * The leader's state is declared readonly everywhere, and `edit(record).field = value` lifts that for the
 * fields below. It changes only the type. No other folder may import this file, so each field has one writing
 * folder (../editing.ts).
 */
import type { Editable } from '../editing.ts';
import type { RevisionNode } from '../nodes.ts';
import type { ViewTables } from './tables.ts';

export function edit(owned: ViewTables): Editable<ViewTables>;
export function edit(owned: RevisionNode): Editable<RevisionNode, 'times' | 'history' | 'refusals'>;
export function edit(owned: object): unknown {
  return owned;
}
