/** The fields that this folder may write (../editing.ts). */
import type { Editable } from '../editing.ts';
import type { CanaryWatch, RevisionNode, Trial } from '../nodes.ts';
import type { RolloutTables, SoleTrial } from './tables.ts';

export function edit(owned: RolloutTables): Editable<RolloutTables>;
export function edit(owned: RevisionNode): Editable<RevisionNode, 'rollout' | 'restarted' | 'awaitedSinceMs'>;
export function edit(owned: Trial): Editable<Trial, 'deadlineMs' | 'failure' | 'failedOn' | 'done'>;
export function edit(owned: CanaryWatch): Editable<CanaryWatch, 'nextMs' | 'own' | 'baseline' | 'visitors'>;
export function edit(
  owned: SoleTrial,
): Editable<SoleTrial, 'prefetchedMs' | 'isStopping' | 'proven' | 'placed'>;
export function edit(owned: object): unknown {
  return owned;
}
