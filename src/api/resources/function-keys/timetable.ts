/**
 * Computes the ticks of a schedule, which are the times at which it fires, for triggers and scheduled
 * backups. A schedule is a fixed interval, or a cron pattern that the library croner evaluates. Without a
 * callback, croner reads no clock and sets no timer.
 */
import { Cron } from 'croner';
import type { Schedule } from '../../../core/model/functions/trigger.ts';
import type { Timetable } from '../../../core/triggers/ticks.ts';
import { millisecondsOf } from '../../../lib/quantities.ts';

/**
 * Returns the functions that find the tick after and before a time.
 * @throws Error from croner for an invalid pattern
 */
export function timetableOf(schedule: Schedule): Timetable {
  if ('every' in schedule) {
    // The ticks are multiples of the interval since the Unix epoch, so that no restart or deployment shifts
    // them.
    const everyMs = millisecondsOf(schedule.every) ?? Number.NaN;
    return {
      after: (timeMs) => (Math.floor(timeMs / everyMs) + 1) * everyMs,
      before: (timeMs) => (Math.ceil(timeMs / everyMs) - 1) * everyMs,
    };
  }
  const { timeZone } = schedule;
  const cron = new Cron(schedule.cron, {
    mode: '5-or-6-parts',
    // As in Vixie cron, `30 2,14 * * *` also runs once on the days when daylight saving begins and ends
    // (croner's README, "Pattern").
    fixedTimeRule: 'no-wildcard',
    ...(timeZone === undefined ? { utcOffset: 0 } : { timezone: timeZone }),
  });
  return {
    after: (timeMs) => cron.nextRun(new Date(timeMs))?.getTime() ?? Number.POSITIVE_INFINITY,
    before: (timeMs) => cron.previousRuns(1, new Date(timeMs))[0]?.getTime() ?? Number.NEGATIVE_INFINITY,
  };
}

/** Formats a tick as RFC 3339, with the offset of the schedule's time zone: `2027-01-04T03:00:00+01:00`. */
export function tickText(schedule: Schedule, tickMs: number): string {
  const timeZone = 'cron' in schedule ? schedule.timeZone : undefined;
  const zoned = timeZone && new Date(tickMs).toLocaleString('en', { timeZone, timeZoneName: 'longOffset' });
  const [offset = 'Z', sign = '+', hours = 0, minutes = 0] = /([+-])(\d\d):(\d\d)$/.exec(zoned ?? '') ?? [];
  const offsetMs = (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  return `${new Date(tickMs + offsetMs).toISOString().slice(0, 19)}${offset}`;
}
