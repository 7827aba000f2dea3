/** How many sandboxes a revision has, and is to have soon. */
import type { CurrentScale } from '../../autoscaler/kpa.ts';
import type { RevisionNode, WorkerNode } from '../nodes.ts';
import { isForeign } from '../sandboxes/ownership.ts';
import type { LeaderState } from '../state.ts';

/** Ready and starting sandboxes; claims of workers without an inventory count too. */
export function scaleOf(s: LeaderState, node: RevisionNode): CurrentScale {
  let ready = 0;
  let starting = 0;
  for (const placed of node.placed) {
    if (isForeign(s, node, placed)) continue;
    if (placed.state === 'ready' || placed.state === 'unconfirmed') ready++;
    else if (placed.state === 'pending' || placed.state === 'starting') starting++;
  }
  if (s.closed) return { ready, starting };
  const claimants = s.cluster.claims.of(node.id);
  if (claimants.length === 0) return { ready, starting };
  const known = new Map<WorkerNode, number>();
  for (const { worker } of node.placed) known.set(worker, (known.get(worker) ?? 0) + 1);
  for (const worker of claimants)
    ready += Math.max(0, worker.view.claimed(node.id) - (known.get(worker) ?? 0));
  return { ready, starting };
}
