/**
 * Lets a call of the API wait for the first reports of a new term. A new leader knows no worker, and so no
 * volume and no sandbox, until the workers have reported (core/leader/reconstruction.ts). An answer from that
 * state would call a healthy worker or volume missing.
 *
 * A command whose effect depends on the workers waits for the end of reconstruction, which takes some
 * seconds. A list waits only for the processes that the cluster expects, which usually takes milliseconds.
 * Cold starts and the status do not wait.
 */
import { processKey } from '../../core/metadata/process-table.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { Obstacle, until, type Attempt } from '../../lib/waiting.ts';
import type { Leadership } from './leadership.ts';

const POLL_MS = 5;

/**
 * Waits until every worker has reported or counts as dead.
 * @throws BatonError `not-leader`, `not-synced`
 */
export function untilReconstructed(term: Leadership): Promise<void> {
  return untilHolds(term, () => term.leader.isReconstructed);
}

/**
 * Waits until the leader's lists of workers, sandboxes, volumes and data planes are as complete as they will
 * get without a repair. Unlike {@link untilReconstructed}, it does not wait for workers that stay silent,
 * because an operator needs those lists during a network fault.
 * @throws BatonError `not-leader`, `not-synced`
 */
export async function untilReported(term: Leadership): Promise<void> {
  if (!hasReports(term)) await untilHolds(term, () => hasReports(term));
}

function hasReports({ leader, raft, fence, config }: Leadership): boolean {
  // In a cluster's first term, no process has reported to an earlier leader.
  if (leader.isReconstructed || fence.term === 1) return true;
  const { ageMs, knownWorkers, reportedWorkers } = leader.reconstruction();
  if (ageMs >= config.suspicionMs) return true;
  if (reportedWorkers < knownWorkers) return false;
  const expected = raft.state.tables.processes
    .list()
    .filter(({ lostMs, isExpected }) => lostMs === 0 && isExpected !== false);
  const heard = new Set(leader.heardProcesses().map(processKey));
  // The table has no workers before the cluster's first change, so any may exist then.
  return (
    expected.some(({ isDataPlane }) => !isDataPlane) && expected.every((row) => heard.has(processKey(row)))
  );
}

async function untilHolds(term: Leadership, condition: () => boolean): Promise<void> {
  const waiting = new Obstacle(
    '',
    () =>
      new BatonError('not-synced', 'the workers have not reported to the new leader yet', {
        hint: 'try again; baton status shows which are missing',
      }),
  );
  const attempt = (): Attempt<true> => (term.holdsLease() && condition()) || waiting;
  await until(term.ports.clock, attempt, { everyMs: POLL_MS, timeoutMs: limits.firstReportsMs });
}
