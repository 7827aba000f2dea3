/**
 * Hands leadership to another replica, and waits until another one leads. The leader does this on request,
 * before it stops, before its host restarts, and before it is removed.
 */
import { BatonError } from '../../lib/errors.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { RaftDriver } from './raft-driver.ts';

const TRANSFER_MS = 2_000;

/**
 * Transfers leadership, and returns the new leader and term.
 * @param to if it is empty, the target is the successor that the leader has chosen
 * @param until waits for a condition, and returns whether that came true in time
 * @throws BatonError `not-leader`, `unavailable` or `timeout`
 */
export async function transferLeadership(
  raft: RaftDriver,
  to: ReplicaId | '',
  until: (timeoutMs: number, condition: () => boolean) => Promise<boolean>,
): Promise<{ leader: ReplicaId | ''; term: number }> {
  const before = raft.status();
  if (before.role !== 'leader') throw new BatonError('not-leader', 'this replica is not the leader');
  const target = to === '' ? before.successor : to;
  if (target === before.id) return { leader: before.id, term: before.term };
  if (target === '' || !raft.transferLeadership(target))
    throw new BatonError(
      'unavailable',
      `cannot transfer leadership to ${target === '' ? 'any replica' : target} now`,
      {
        hint: 'the target must be a running, voting replica, and no other transfer may be in progress',
      },
    );
  const moved = await until(
    TRANSFER_MS,
    () => raft.status().leader !== '' && raft.status().leader !== before.id,
  );
  const after = raft.status();
  if (!moved)
    throw new BatonError('timeout', `leadership was not transferred: ${before.id} is still the leader`, {
      hint: 'try again',
    });
  return { leader: after.leader, term: after.term };
}
