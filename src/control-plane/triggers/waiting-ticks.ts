/**
 * Cancels the waiting calls of schedules that a deployment has removed, for triggers.ts. The asynchronous
 * call that a schedule makes is a tick. The leader's index of calls does not have their requests, so each
 * tick carries a fingerprint of its request's path and its schedule, by which it is found.
 */
import { createHash } from 'node:crypto';
import { asyncPolicy, type CallHead } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { isSchedule, type Trigger } from '../../core/model/functions/trigger.ts';
import type { LeaderCalls } from '../calls/leader-calls.ts';
import { inParallel } from '../../lib/pool.ts';

const WAIT_MS = 4_000;
const CANCELS_AT_ONCE = 64;
const TICK = 'tick ';

const markOf = ({ path = '/' }: Trigger): string =>
  `${TICK}${createHash('sha256').update(path).digest('hex').slice(0, 8)} `;

/** Returns the fingerprint that identifies a tick's path and schedule in the leader's index. */
export const tickFingerprint = (schedule: Trigger, key: string): string => markOf(schedule) + key;

const calls = (count: number): string => (count === 1 ? '1 call' : `${count} calls`);

/**
 * Cancels the waiting ticks for whose path no schedule is left. If a schedule with the same path remains,
 * only the time has changed, so the ticks of the earlier one still run.
 * @param keys the keys of the function's present triggers
 * @returns a line for the cancelled calls, and one for those that remain
 */
export async function cancelRemovedTicks(
  leaderCalls: LeaderCalls,
  { uid, name, settings }: FunctionRecord,
  keys: readonly string[],
): Promise<string[]> {
  const { records } = leaderCalls;
  const { scheduler } = await leaderCalls.current(WAIT_MS);
  const marks = (settings?.triggers ?? []).filter(isSchedule).map(markOf);
  const ticks = (scheduler.queues.get(uid)?.byAge.items ?? [])
    .map(({ head }) => head)
    .filter(
      ({ fingerprint }) => fingerprint.startsWith(TICK) && !keys.some((key) => fingerprint.endsWith(key)),
    );
  const isUnwanted = ({ state, fingerprint }: CallHead): boolean =>
    state === 'waiting' && !marks.some((mark) => fingerprint.startsWith(mark));
  const isPatient = records.patience(WAIT_MS);
  let canceled = 0;
  await inParallel(ticks.filter(isUnwanted), CANCELS_AT_ONCE, async (head) => {
    if (!isPatient()) return;
    await records.cancel(head, 'its schedule was removed', asyncPolicy(settings?.async), isPatient);
    canceled++;
  });
  const left = ticks.length - canceled;
  return [
    canceled > 0 && `canceled ${calls(canceled)} of a removed schedule`,
    left > 0 && `an earlier schedule has ${calls(left)} still waiting or running; see baton calls ${name}`,
  ].filter((line) => line !== false);
}
