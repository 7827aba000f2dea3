/**
 * The schema of the function key `triggers` (docs/reference/requests.md#triggers), for settings.ts. A trigger
 * calls the function by a cron pattern, at an interval, or for each message of a stream. The canonical form
 * omits the keys that have their defaults. The schedule of backups is validated with the same schema.
 */
import { z } from 'zod';
import { identityOf, type Trigger } from '../../../core/model/functions/trigger.ts';
import { explain } from '../../../lib/errors.ts';
import { isLabel } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { millisecondsOf } from '../../../lib/quantities.ts';
import { dialectProblem, translated, zoneHint } from './schedule-dialects.ts';
import { timetableOf } from './timetable.ts';

/** The keys that each kind of trigger may have. A kind is named after the key that selects it. */
const KEYS_OF = {
  cron: ['cron', 'timeZone', 'overlap', 'missed', 'path'],
  every: ['every', 'overlap', 'missed', 'path'],
  source: ['source', 'stream', 'subject', 'start', 'path'],
} as const;
const KINDS = ['cron', 'every', 'source'] as const;
const DEFAULTS: Readonly<Record<string, string>> = {
  path: '/',
  overlap: 'skip',
  missed: 'latest',
  start: 'first',
};
const EXAMPLES = "write { cron: '0 3 * * *' }, { every: 30s } or { source: NAME, stream: STREAM }";
/**
 * A cron pattern must match some date after this time. The time is fixed instead of the present, because the
 * check must give the same result when a backup is restored.
 */
const SOME_TIME_MS = Date.UTC(2024, 0, 1);

const quoted = (text: unknown): string => JSON.stringify(String(text).slice(0, 80));

function cronProblem(cron: string): string | undefined {
  // croner would take text with a colon for a date.
  if (!/^(@[a-z]+|[\w*/,#?+-]+( [\w*/,#?+-]+){4,5})$/i.test(cron))
    return "is not a cron expression; write minute, hour, day, month and weekday, such as '0 3 * * *'";
  try {
    const isNever = timetableOf({ cron }).after(SOME_TIME_MS) === Number.POSITIVE_INFINITY;
    return isNever ? 'matches no date; change its day or month' : undefined;
  } catch (error) {
    return `is not a cron expression: ${explain(error).replace(/^CronPattern: /, '')}`;
  }
}

function everyProblem(every: string): string | undefined {
  const ms = millisecondsOf(every);
  if (ms === undefined) return 'is not a duration; write 30s, 5m or 12h';
  const isInRange = ms >= 1_000 && ms <= limits.everyMs && ms % 1_000 === 0;
  return isInRange ? undefined : 'is out of range; write whole seconds, from 1s to 366d';
}

function timeZoneProblem(timeZone: string): string | undefined {
  try {
    // Intl also accepts an offset such as +01:00, which is no zone, and knows no daylight saving.
    if (/^[a-z]/i.test(timeZone) && new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone)
      return undefined;
  } catch {
    // The problem is returned below.
  }
  return `is not a time zone; ${zoneHint(timeZone)}`;
}

const unless =
  (isValid: (text: string) => boolean, problem: string) =>
  (text: string): string | undefined =>
    isValid(text) ? undefined : problem;

/**
 * Returns the schema of an optional text, with its spaces normalized. `problemOf` returns why a text is
 * invalid.
 */
function text(problemOf: (text: string) => string | undefined): z.ZodType<string | undefined> {
  return z
    .preprocess(
      (written) => (typeof written === 'number' ? String(written) : written),
      z.string().max(limits.pathChars),
    )
    .transform((written) => written.trim().replaceAll(/\s+/g, ' '))
    .superRefine((value, context) => {
      const problem = problemOf(value);
      if (problem !== undefined) context.addIssue(`${quoted(value)} ${problem}`);
    })
    .optional();
}

const oneOf = (...words: readonly [string, ...string[]]): z.ZodType<string | undefined> =>
  z.enum(words, `write one of ${words.join(', ')}`).optional();

const trigger = z
  .strictObject({
    cron: text((cron) => {
      const problem = cronProblem(cron);
      return problem && (dialectProblem(cron) ?? problem);
    }),
    timeZone: text(timeZoneProblem),
    every: text(everyProblem),
    overlap: oneOf('skip', 'allow'),
    missed: oneOf('latest', 'all', 'none'),
    source: text(unless(isLabel, 'is not the name of a source; name one of the replicas’ key sources')),
    stream: text(unless((name) => /^[^\s.*>/\\\p{C}]{1,255}$/u.test(name), 'is not the name of a stream')),
    subject: text(
      unless(
        (subject) => /^((\*|[^\s.*>\p{C}]+)\.)*(\*|>|[^\s.*>\p{C}]+)$/u.test(subject),
        "is not a NATS subject; write 'orders.new', 'orders.*' or 'orders.>'",
      ),
    ),
    start: oneOf('first', 'new'),
    path: text(
      unless(
        (path) => /^\/[\x21\x22\x24-\x7e]*$/.test(path),
        'is not a path; write /nightly, with other characters percent-encoded',
      ),
    ),
  })
  .transform((written, context): Trigger => {
    const keys = Object.keys(written).filter((key) => written[key as keyof typeof written] !== undefined);
    const [kind, other] = KINDS.filter((one) => keys.includes(one));
    if (kind === undefined || other !== undefined) {
      context.addIssue(`needs exactly one of cron, every and source; ${EXAMPLES}`);
      return z.NEVER;
    }
    const allowed: readonly string[] = KEYS_OF[kind];
    const foreign = keys.find((key) => !allowed.includes(key));
    if (foreign !== undefined)
      context.addIssue({ code: 'custom', path: [foreign], message: `has no effect with ${kind}; omit it` });
    if (kind === 'source' && written.stream === undefined)
      context.addIssue({ code: 'custom', path: ['stream'], message: 'missing; name a stream of the source' });
    const entries = Object.entries(written).filter(
      ([key, value]) => value !== undefined && value !== DEFAULTS[key],
    );
    return Object.fromEntries(entries) as unknown as Trigger;
  });

export const triggers: z.ZodType<readonly Trigger[]> = z.preprocess(
  // One trigger may be written without a list.
  (written) => (written === null || written === '' ? [] : [written].flat().map(translated)),
  z
    .array(trigger)
    .max(
      limits.triggersPerFunction,
      `more than ${limits.triggersPerFunction} triggers; use a second function`,
    )
    .superRefine((all, context) => {
      const identities = all.map(identityOf);
      const twice = identities.findIndex((identity, i) => identities.indexOf(identity) < i);
      if (twice >= 0)
        context.addIssue({ code: 'custom', path: [twice], message: 'listed twice; remove one' });
    }),
);
