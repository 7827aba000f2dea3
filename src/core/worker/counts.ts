/** The sandbox counts in a worker's hello. */
import type { RevisionId } from '../../lib/ids.ts';
import type { SandboxStatus } from '../model/sandbox.ts';
import type { RevisionCounts } from '../model/worker-report.ts';

export function countByRevision(sandboxes: Iterable<SandboxStatus>): RevisionCounts[] {
  const counts = new Map<RevisionId, { revision: RevisionId; starting: number; ready: number }>();
  for (const { revision, state, trial } of sandboxes) {
    if (trial || (state !== 'starting' && state !== 'ready')) continue;
    const count = counts.get(revision) ?? { revision, starting: 0, ready: 0 };
    count[state]++;
    counts.set(revision, count);
  }
  return [...counts.values()];
}
