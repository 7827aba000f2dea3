/**
 * Gives this folder write access to the fields that it owns: the records of rollouts, trials and canaries,
 * and each revision's phase in a rollout. The leader's state is declared readonly everywhere, and
 * `edit(record).field = value` lifts that for the fields below. It changes only the type. No other folder may
 * import this file, so each field has one writing folder (../editing.ts).
 */
import type { Editable } from '../editing.ts';
import type { CanaryWatch, RevisionNode, Trial } from '../nodes.ts';
import type { RolloutTables, SoleTrial } from './tables.ts';

export function edit(owned: RolloutTables): Editable<RolloutTables>;
export function edit(owned: RevisionNode): Editable<RevisionNode, 'rollout' | 'restarted' | 'awaitedSinceMs'>;
export function edit(
  owned: Trial,
): Editable<Trial, 'deadlineMs' | 'failure' | 'failedOn' | 'hadRivals' | 'done'>;
export function edit(owned: CanaryWatch): Editable<CanaryWatch, 'nextMs' | 'own' | 'baseline' | 'visitors'>;
export function edit(
  owned: SoleTrial,
): Editable<SoleTrial, 'prefetchedMs' | 'isStopping' | 'proven' | 'placed'>;
export function edit(owned: object): unknown {
  return owned;
}
