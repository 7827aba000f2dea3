/**
 * The warnings about effects on a function's triggers that its owner may not expect after a deployment or a
 * change of traffic. The API adds them to its replies. A trigger calls a function on a schedule, or for each
 * message of a NATS stream.
 *
 * A trigger that came with new code waits until that revision (`since`) or a later one has traffic. A stream
 * trigger keeps its position in the stream when its settings change, and loses the position when it is
 * removed.
 */
import { percentOf, type FunctionRecord } from '../model/function.ts';
import { isSchedule, positionOf, triggerText, type Trigger } from '../model/functions/trigger.ts';

/** Returns why the trigger makes no calls, or undefined if a revision with traffic handles them. */
export function holdReason(record: FunctionRecord, { since }: Trigger): string | undefined {
  if (since === undefined) return undefined;
  if (record.revisions.some(({ id, number }) => number >= since && percentOf(record, id) > 0))
    return undefined;
  return `it came with revision ${since}, and waits until that or a later one has traffic`;
}

/** Returns a warning for each trigger that waits. */
export function holdWarnings(record: FunctionRecord): string[] {
  return (record.settings?.triggers ?? []).flatMap((trigger) => {
    const reason = holdReason(record, trigger);
    return reason === undefined ? [] : [`${triggerText(trigger)}: ${reason}`];
  });
}

/**
 * Returns the warnings about added, changed and removed stream triggers.
 * @param waiting the number of the function's waiting calls
 */
export function streamWarnings(
  before: readonly Trigger[],
  after: readonly Trigger[],
  waiting: number,
): string[] {
  const counterpart = (trigger: Trigger, among: readonly Trigger[]): Trigger | undefined =>
    among.find((one) => positionOf(one) === positionOf(trigger));
  const rest =
    waiting === 0 ? '' : `; the function's waiting calls (${waiting}) still run as they were queued`;
  const changed = after.flatMap((trigger) => {
    if (isSchedule(trigger)) return [];
    const earlier = counterpart(trigger, before);
    const warning = (text: string): string[] => [`${triggerText(trigger)}: ${text}`];
    if (earlier === undefined || isSchedule(earlier))
      return trigger.start === 'new'
        ? []
        : warning('it is new, and begins at the first message of the stream');
    if (earlier.subject !== trigger.subject)
      return warning('it continues at its position, and gets no earlier messages of added subjects');
    if (earlier.start !== trigger.start)
      return warning('it continues at its position; start applies only to a new trigger');
    return earlier.path !== trigger.path && waiting > 0 ? warning(`its path has changed${rest}`) : [];
  });
  const removed = before.filter(
    (trigger) => !isSchedule(trigger) && counterpart(trigger, after) === undefined,
  );
  return [
    ...changed,
    ...removed.map((trigger) => `${triggerText(trigger)}: it was removed with its position${rest}`),
  ];
}
