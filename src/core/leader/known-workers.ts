/** Compares the workers that a leader has heard with the replicated names of workers (metadata/worker-table.ts). */
import type { WorkerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { KnownWorker } from '../model/metadata.ts';
import { isListed } from './forgetting.ts';
import type { LeaderState } from './state.ts';

/** A restart of a worker is shorter, and writes nothing. */
const LOST_AFTER_MS = 600_000;

export interface HeardWorker {
  readonly id: WorkerId;
  readonly state: 'up' | 'down' | 'removed';
  readonly heardMsAgo: number;
  /** False for simulated sandboxes, and for a worker that only data planes have named. */
  readonly hasLogs: boolean;
}

/** Includes the removed ones. */
export function heardWorkers(s: LeaderState): HeardWorker[] {
  return Array.from(s.workers.values(), (node) => ({
    id: node.id,
    state: isListed(node) ? (node.state === 'dead' ? 'down' : 'up') : 'removed',
    heardMsAgo: s.nowMs - node.heardMs,
    hasLogs: node.view.driver !== '' && node.view.driver !== 'simulated',
  }));
}

/** The rows to write. A worker that this leader has never heard counts as lost at the start of the term. */
export function changedWorkers(
  known: readonly KnownWorker[],
  heard: readonly HeardWorker[],
  { wallMs, termAgeMs }: { readonly wallMs: number; readonly termAgeMs: number },
): KnownWorker[] {
  const unknown = new Map(heard.filter(({ hasLogs }) => hasLogs).map((worker) => [worker.id, worker]));
  const changed: KnownWorker[] = [];
  for (const row of known) {
    const { state = 'down', heardMsAgo = termAgeMs } = unknown.get(row.id) ?? {};
    unknown.delete(row.id);
    if (state === 'up' && row.lostMs > 0) changed.push({ id: row.id, lostMs: 0, isRemoved: false });
    if (state !== 'up' && row.lostMs === 0 && heardMsAgo >= LOST_AFTER_MS)
      changed.push({ ...row, lostMs: Math.max(1, Math.round(wallMs - heardMsAgo)) });
  }
  // Without this bound, a full table would be written again and again.
  const room = limits.knownWorkers - known.filter(({ lostMs }) => lostMs === 0).length;
  const added = [...unknown.values()].filter(({ state }) => state !== 'removed').slice(0, room);
  return [...changed, ...added.map(({ id }) => ({ id, lostMs: 0, isRemoved: false }))];
}
