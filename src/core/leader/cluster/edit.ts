/**
 * The leader's state is declared readonly. `edit` returns its argument with the fields writable that this
 * folder owns, and changes only the type. ../editing.ts explains the scheme.
 */
import type { Editable } from '../editing.ts';
import type { WorkerNode } from '../nodes.ts';
import type { Reachability } from './checked.ts';
import type { DataPlaneNode } from './data-plane-node.ts';
import type { ClusterTables } from './tables.ts';

export function edit(owned: ClusterTables): Editable<ClusterTables>;
export function edit(owned: DataPlaneNode): Editable<DataPlaneNode>;
export function edit(owned: Reachability): Editable<Reachability>;
export function edit(
  owned: WorkerNode,
): Editable<
  WorkerNode,
  | 'view'
  | 'session'
  | 'state'
  | 'countedRoom'
  | 'heardMs'
  | 'hiddenUntilMs'
  | 'heard'
  | 'reported'
  | 'probing'
  | 'nextProbeMs'
  | 'unsubscribedMs'
  | 'inventoryAskedMs'
  | 'inventoryAsks'
  | 'refusedIncarnation'
  | 'rechecked'
  | 'host'
  | 'zone'
  | 'volumes'
  | 'volumeHost'
  | 'soundSinceMs'
  | 'infoMs'
  | 'drainKills'
  | 'drainTold'
>;
export function edit(
  owned: WorkerNode | DataPlaneNode,
): Editable<WorkerNode | DataPlaneNode, 'hiddenUntilMs' | 'refusedIncarnation'>;
export function edit(owned: object): unknown {
  return owned;
}
