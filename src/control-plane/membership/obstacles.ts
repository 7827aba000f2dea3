/**
 * Turns an obstacle, which is Raft's reason why a replica cannot be added, promoted or removed now, into an
 * error. replica-changes.ts throws it, or shows its message as the progress of the change.
 */
import type { MembershipChange } from '../../core/raft/membership.ts';
import type { ChangeObstacle } from '../../core/raft/types.ts';
import { unreachable } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { notLeader } from '../leader/leadership.ts';

/**
 * Returns the error, whose code is `unavailable` while the previous change is not committed, or the new
 * replica is not ready. Advice after a dash is for an operator who starts the replica by hand.
 */
export function describeObstacle(
  { kind, id }: MembershipChange,
  { reason, replicas }: ChangeObstacle,
): BatonError {
  const names = replicas.join(', ');
  switch (reason) {
    case 'not-leader':
    case 'is-leader':
      return notLeader();
    case 'pending':
      return new BatonError('unavailable', 'the previous change is not committed yet');
    case 'silent':
      return new BatonError(
        'unavailable',
        `${id} has not responded over NATS yet — start it on the cluster's release with an empty data directory, without bootstrap`,
      );
    case 'behind':
      return new BatonError('unavailable', `${id} is copying the log`);
    case 'rejoining':
      return new BatonError(
        'unavailable',
        `${id} is copying artifacts — if this lasts, see its log: it may lack the key for secrets, or have another address`,
      );
    case 'was-removed':
      return new BatonError('conflict', `replica ${id} was removed, and its id cannot be used again`, {
        hint: 'add the replica under a new id, with an empty data directory',
      });
    case 'not-a-member':
      return new BatonError('not-found', `no replica ${id}`, {
        hint: 'run baton get replicas to list the replicas',
      });
    case 'too-many':
      return new BatonError('conflict', `the cluster has ${limits.replicas} replicas, which is the limit`, {
        hint: 'remove one first',
      });
    case 'is-voter':
      return new BatonError('already-exists', `replica ${id} exists, with other addresses`, {
        hint: 'use a new id; to move a replica, change its addresses under members in the file of every replica',
      });
    case 'last-voter':
      return new BatonError('conflict', `${id} is the only voting replica`, {
        hint: 'add another replica first',
      });
    case 'no-majority':
      return new BatonError(
        'conflict',
        `${kind === 'remove' ? 'removing' : 'promoting'} ${id} would leave no live majority (down or catching up: ${names})`,
        { fields: { missing: replicas }, hint: 'start those replicas, or remove them first' },
      );
    default:
      return unreachable(reason, 'obstacle');
  }
}
