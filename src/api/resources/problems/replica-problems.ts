/**
 * Finds the problems of the replicas' logs and files that need an operator, for the status. Mainly these are
 * diverged replicas, whose histories differ. The control plane uses the same hints for the repair in its own
 * messages.
 *
 * A source is a NATS system whose streams trigger functions. A learner is a replica that was added, and has
 * no vote yet.
 */
import { majorityOf } from '../../../core/raft/membership.ts';
import { keysText } from '../../../lib/wording.ts';
import type { Problem, Replica } from '../../../wire/gen/baton/api/v1/api.ts';

export const RECOVERY_PAGE = 'docs/operate/backup.md#disaster-recovery';

const startEmpty = (id: string): string => `stop ${id}, move its data directory away, and start it empty`;

/**
 * Returns the repair for a replica that differs from the majority. It deletes nothing, because the majority
 * need not have the state that the operator wants.
 */
export const minorityRepair = (id: string): string =>
  `${startEmpty(id)}; to keep its state instead, see ${RECOVERY_PAGE}`;

/** Whether the two replicas are known to have different histories. */
function differ(a: Replica, b: Replica): boolean {
  if (a.checks?.diverged.includes(b.id) || b.checks?.diverged.includes(a.id)) return true;
  if (a.appliedIndex === 0 || b.appliedIndex === 0) return false;
  if (a.checks && b.checks && a.checks.epoch !== b.checks.epoch) return true;
  return a.appliedIndex === b.appliedIndex && a.stateHash !== b.stateHash;
}

/**
 * Returns the replicas that are outvoted: a majority of the voters has another history than theirs, and no
 * difference is known between one voter of that majority and the rest of it. The result is empty if no such
 * majority is known.
 */
export function minorityOf(replicas: readonly Replica[]): Replica[] {
  const voters = replicas.filter(({ learner }) => !learner);
  // A voter opposes `one` if their histories differ. That may also be known indirectly. The leader does not
  // list a replica that has diverged from it as `reachable`, so the voters in that list share its history. If
  // the leader has found that `one` has diverged, `one` therefore differs from those voters too.
  const opposes = (voter: Replica, one: Replica): boolean =>
    differ(voter, one) ||
    replicas.some(
      ({ role, checks, reachable }) =>
        role === 'leader' && checks?.diverged.includes(one.id) && reachable.includes(voter.id),
    );
  return replicas.filter((one) => {
    const others = voters.filter((voter) => voter.voter && opposes(voter, one));
    return others.some((a) => others.filter((b) => !differ(a, b)).length >= majorityOf(voters.length));
  });
}

export function divergenceProblems(replicas: readonly Replica[]): Problem[] {
  const problem = { kind: 'divergence', severity: 'critical' };
  const minority = minorityOf(replicas);
  const others = replicas.filter((one) => !minority.includes(one));
  if (minority.length > 0)
    return minority.map((one) => ({ ...problem, subject: one.id, ...minorityText(one, others) }));
  const diverged = replicas.filter((a) => replicas.some((b) => differ(a, b))).map(({ id }) => id);
  if (diverged.length === 0) return [];
  const message = `replicas ${keysText(diverged)} have different states or epochs, and no majority is known`;
  const hint = `start all replicas; if this stays, recover the cluster from the directory of one (${RECOVERY_PAGE})`;
  return [{ ...problem, message, hint }];
}

/**
 * Words the problem of a replica in the minority. If it was recovered into a higher epoch, the operator has
 * chosen its state, so emptying it is not the first advice.
 */
function minorityText(
  { id, checks }: Replica,
  others: readonly Replica[],
): Pick<Problem, 'message' | 'hint'> {
  const epochs = others.flatMap((other) => other.checks?.epoch ?? []);
  if (checks === undefined || epochs.length === 0 || checks.epoch <= Math.max(...epochs))
    return {
      message: `the state of replica ${id} differs from that of the majority`,
      hint: minorityRepair(id),
    };
  return {
    message: `replica ${id} was recovered into epoch ${checks.epoch}, but the majority was not`,
    hint: `to keep its state, recover all replicas from it (${RECOVERY_PAGE}); to keep theirs, ${startEmpty(id)}`,
  };
}

/**
 * Returns the problems in the replicas' own files and sources, which would make work fail while that replica
 * leads.
 */
export function leaderFileProblems(replicas: readonly Replica[]): Problem[] {
  const sources = [...new Set(replicas.flatMap(({ checks }) => checks?.sources ?? []))];
  return replicas.flatMap(({ id, checks }) => {
    if (checks === undefined) return [];
    const lacking = sources.filter((name) => !checks.sources.includes(name));
    return [...checks.problems, ...lacking.map((name) => lackingSource(id, name))];
  });
}

function lackingSource(id: string, name: string): Problem {
  return {
    kind: 'source',
    subject: id,
    severity: 'warning',
    message: `replica ${id} lacks the source ${name}, whose triggers stop while it leads`,
    hint: 'give all replicas the same sources, and restart those that changed',
  };
}
