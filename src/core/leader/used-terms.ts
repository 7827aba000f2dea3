/**
 * Detects that another leader has used this leader's term, or a later one. That happens when the replicas' log was replaced by an older or
 * a new one. The sender would reject or drop this leader's messages, so the replicas must continue in a higher term.
 */
import type { DataPlaneId, WorkerId } from '../../lib/ids.ts';
import type { Fence } from '../model/fence.ts';
import type { LeaderState } from './state.ts';

/**
 * @param fence the highest that the sender has seen
 * @param isAhead it acknowledges a command or batch that this leader has not sent
 */
export function checkTerm(s: LeaderState, by: WorkerId | DataPlaneId, fence: Fence, isAhead: boolean): void {
  const own = s.options.fence;
  const isUsed = fence.epoch === own.epoch && (fence.term > own.term || (fence.term === own.term && isAhead));
  if (isUsed) s.effect({ kind: 'term-used', by, term: fence.term });
}
