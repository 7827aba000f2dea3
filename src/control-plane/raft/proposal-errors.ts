/**
 * Creates the errors for commands that Raft did not take into its log, or did not acknowledge. The Raft
 * driver rejects proposals with them. The errors for commands that were committed, and then refused by the
 * state machine, are in refusals.ts.
 */
import type { MemberVersion, ProposeResult } from '../../core/raft/types.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';

type Refusal = Extract<ProposeResult, { readonly ok: false }>['reason'];

const NOT_KNOWN_TO_ALL = 'not every replica has reported support for this request yet';

/**
 * Whether the command was not proposed because some replica has not announced that its release supports it.
 */
export function isTooNew(error: unknown): error is BatonError {
  return isBatonError(error, 'unavailable') && error.message === NOT_KNOWN_TO_ALL;
}

/**
 * Returns the error for a proposal that Raft refused.
 * @param outdated the members that have not announced the version of the command
 */
export function refusal(reason: Refusal, outdated: readonly MemberVersion[]): BatonError {
  if (reason === 'not-leader') return new BatonError('not-leader', 'this replica is not the leader');
  // Nothing was proposed. On this code callers retry and reach the next leader.
  if (reason === 'transferring')
    return new BatonError('not-leader', 'this replica is transferring leadership');
  if (reason === 'not-known-to-all')
    return new BatonError('unavailable', NOT_KNOWN_TO_ALL, {
      hint: `start ${outdated.map(({ id }) => id).join(', ')} with the newest version`,
    });
  return new BatonError('unavailable', `the leader is not accepting changes now (${reason})`);
}

/** Returns the error for a proposal whose leader was replaced. The next leader may still commit it. */
export function overtaken(): BatonError {
  return new BatonError('outcome-unknown', 'leadership changed before the command was acknowledged', {
    hint: 'retry with the same request id: it takes effect only once',
  });
}
