/**
 * Handles schedules and time zones as other schedulers write them, for the parser of `triggers` and for the
 * control plane's warnings. baton evaluates cron patterns with the library croner. A foreign form with one
 * meaning is translated. A form that croner accepts with another meaning is only reported, because stored
 * schedules and backups may contain it.
 */
import type { Schedule } from '../../../core/model/functions/trigger.ts';
import { isMap } from '../../../lib/objects.ts';

const WEEKDAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];
/** The highest values of second, minute, hour, day, month and weekday. */
const HIGHEST = [59, 59, 23, 31, 12, 6];
const ZONE_PREFIX = /^(?:CRON_)?TZ=(\S+) (.*)$/;
/** Matches an interval as EventBridge, Kubernetes and App Engine write it. */
const INTERVAL = /^(?:rate\((.+)\)|@?every (\d.*))$/i;
/** The IANA names that a hint suggests for common time zones of Windows. */
const WINDOWS_ZONES: ReadonlyMap<string, string> = new Map([
  ['pacific', 'America/Los_Angeles'],
  ['mountain', 'America/Denver'],
  ['central', 'America/Chicago'],
  ['eastern', 'America/New_York'],
  ['gmt', 'Europe/London'],
  ['w. europe', 'Europe/Berlin'],
  ['romance', 'Europe/Paris'],
  ['india', 'Asia/Kolkata'],
  ['china', 'Asia/Shanghai'],
  ['tokyo', 'Asia/Tokyo'],
  ['aus eastern', 'Australia/Sydney'],
]);

/** Translates a trigger as it was written. Every pattern that croner accepts stays as it is. */
export function translated(written: unknown): unknown {
  if (!isMap(written)) return written;
  const { cron, every, ...rest } = written;
  // A trigger with both `cron` and `every` is left to the parser, which refuses it.
  const given = cron === undefined ? every : every === undefined ? cron : undefined;
  if (typeof given !== 'string') return written;
  const text = given.trim().replaceAll(/\s+/g, ' ');
  const [, rate, interval = rate] = INTERVAL.exec(text) ?? [];
  if (interval !== undefined) return { every: interval, ...rest };
  if (cron === undefined) return written;
  const [, timeZone, pattern = text] = ZONE_PREFIX.exec(text) ?? [];
  // Two different time zones are left to the parser too.
  if (timeZone !== undefined && (rest['timeZone'] ?? timeZone) !== timeZone) return written;
  return { cron: patternOf(pattern), ...(timeZone !== undefined && { timeZone }), ...rest };
}

/**
 * Translates EventBridge's `cron(…)` and Quartz's seven fields if their year is `*`, and otherwise leaves
 * them as they are. Patterns of neither form only get their ranges completed.
 */
function patternOf(text: string): string {
  const wrapped = /^cron\( ?(.*?) ?\)$/i.exec(text)?.[1];
  const fields = (wrapped ?? text).split(' ');
  const isQuartz = fields.length === 7;
  if (wrapped === undefined && !isQuartz) return withRanges(fields);
  if (fields.length < 6 || fields.at(-1) !== '*') return text;
  const weekday = withNames(fields.at(-2) ?? '');
  return withRanges([...fields.slice(0, -2), weekday].map((field) => (field === '?' ? '*' : field)));
}

/** Replaces the numbers of weekdays by names, because Quartz and EventBridge count from 1 for Sunday. */
function withNames(weekday: string): string {
  return weekday.replaceAll(/(?<![#/\d])([1-7])(?!\d)(L?)/gi, (_, day: string, last: string) =>
    [WEEKDAYS[Number(day) - 1], last && '#L'].join(''),
  );
}

/** Gives each step a range, so that `5/15` becomes `5-59/15`. */
function withRanges(fields: readonly string[]): string {
  const highest = HIGHEST.slice(-fields.length);
  return fields
    .map((field, at) =>
      field.replaceAll(/(?<=^|,)(\d+)\//g, (_, from: string) =>
        from === '0' && (highest[at] ?? 0) !== 31 ? '*/' : `${from}-${highest[at]}/`,
      ),
    )
    .join(' ');
}

/**
 * Returns the problem of a pattern in EventBridge's form, or undefined for any other. That form has `?` as
 * the day or the weekday, and a year at the end.
 */
export function eventBridgeProblem(
  cron: string,
): { readonly what: string; readonly fix: string } | undefined {
  const fields = cron.split(' ');
  if (fields.length !== 6 || (fields[2] !== '?' && fields[4] !== '?')) return undefined;
  const fix = fields[5] === '*' ? `write '${patternOf(`cron(${cron})`)}'` : 'omit the year';
  return { what: 'has the form of EventBridge, but the first of six fields is the second', fix };
}

/** Explains a pattern that croner rejects. It returns undefined if the pattern is of no known dialect. */
export function dialectProblem(cron: string): string | undefined {
  if (ZONE_PREFIX.test(cron)) return 'names another time zone than timeZone; remove one';
  if (/^at\(/i.test(cron)) return 'is a single time; use baton invoke --async --delay';
  if (/(^|[ ,])H\b/.test(cron)) return 'has H, for which Jenkins chooses a value; write a number or *';
  if (/^\S+( \S+){4,5} \d{4}\S*$/.test(cron)) return 'has a year, which is not supported; omit it';
  const problem = eventBridgeProblem(cron);
  return problem && `${problem.what}; ${problem.fix}`;
}

/** Returns the fix for a time zone that is not known. */
export function zoneHint(timeZone: string): string {
  const [, sign, hours] = /^(?:GMT|UTC)? ?([+-]?)0?(\d|1[0-2])(?::?00)?$/i.exec(timeZone) ?? [];
  if (hours !== undefined)
    return `write a name such as Europe/Berlin, or Etc/GMT${sign === '-' ? '+' : '-'}${hours} for UTC${sign || '+'}${hours} all year`;
  const windows = WINDOWS_ZONES.get(timeZone.toLowerCase().replace(/( standard| daylight)? time$/, ''));
  return windows === undefined ? 'write a name such as Europe/Berlin' : `write its IANA name, ${windows}`;
}

/** Returns the ways in which a valid schedule may differ from its author's intention. */
export function doubtsAbout(schedule: Schedule): string[] {
  if (!('cron' in schedule)) return [];
  const { cron, timeZone } = schedule;
  const misread = eventBridgeProblem(cron);
  const doubts =
    misread === undefined ? patternDoubts(cron.split(' ')) : [`it ${misread.what}; ${misread.fix}`];
  return [...doubts, timeZone !== undefined && zoneDoubt(timeZone)].filter((doubt) => doubt !== false);
}

/** Returns the doubts about a cron pattern. Each item is a text, or false if that doubt does not apply. */
function patternDoubts(fields: readonly string[]): (string | false)[] {
  if (fields.length < 5) return [];
  const hasSeconds = fields.length === 6;
  const [second = '', minute = '', hour = '', day = '', month = '', weekday = ''] = hasSeconds
    ? fields
    : ['0', ...fields];
  const isAny = (field: string): boolean => field === '*' || field === '?';
  const isUneven = (field: string, cycle: number): boolean =>
    cycle % Number(/^\*\/(\d+)$/.exec(field)?.[1] ?? 1) !== 0;
  const cycles = [[second, 60] as const, [minute, 60], [hour, 24], [day, 1], [month, 12]] as const;
  const uneven = cycles.find(([field, cycle]) => isUneven(field, cycle))?.[0];
  return [
    hasSeconds &&
      day === '?' &&
      withNames(weekday) !== weekday &&
      `weekday 1 is Monday here, and Sunday in Quartz; write names, which for Quartz are ${withNames(weekday)}`,
    !isAny(day) &&
      !isAny(weekday) &&
      !weekday.startsWith('+') &&
      `it runs when the day or the weekday matches; write +${weekday} to require both`,
    uneven !== undefined &&
      `${uneven} counts from the start of its field's range, so the intervals are uneven; the key every gives equal ones`,
    isAny(second) &&
      !(isAny(minute) && isAny(hour)) &&
      'it runs every second; write 0 in the first field to run once',
    isAny(minute) &&
      /^(\d+|\*\/\d+)$/.test(hour) &&
      'it runs every minute of those hours; write 0 as the minute to run once',
  ];
}

/** Returns the doubt about a time zone whose name is easily misread, or false. */
function zoneDoubt(timeZone: string): string | false {
  const [, sign, hours] = /^Etc\/GMT([+-])([1-9]\d?)$/i.exec(timeZone) ?? [];
  if (hours !== undefined)
    return `${timeZone} is UTC${sign === '+' ? '-' : '+'}${hours} all year: the sign of these names is inverted`;
  if (!/^[a-z]{3}$/i.test(timeZone) || /^(UTC|UCT|GMT|PRC|RO[CK])$/i.test(timeZone)) return false;
  const offsetIn = (month: number): string | undefined =>
    new Date(Date.UTC(2024, month, 15))
      .toLocaleString('en', { timeZone, timeZoneName: 'shortOffset' })
      .split(' ')
      .at(-1);
  return `${timeZone} is ambiguous, and is read as ${offsetIn(0)} in January and ${offsetIn(6)} in July; write a name such as America/New_York`;
}
