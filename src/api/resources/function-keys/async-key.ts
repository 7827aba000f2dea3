/**
 * The schema of the function key `async`, which sets how asynchronous calls are run and retried
 * (docs/reference/requests.md#asynchronous-calls). settings.ts uses it. A duration is written with a unit, as
 * in `backoff: 5s`, or in milliseconds under its key with `Ms`, which is the canonical form.
 */
import { z } from 'zod';
import type { AsyncSettings } from '../../../core/model/call.ts';
import { isLabel } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { millisecondsOf } from '../../../lib/quantities.ts';
import { keyHint } from '../documents/keys.ts';
import { truthOf } from '../../../lib/truth.ts';

const DAY_MS = 86_400_000;
const DURATIONS: ReadonlySet<string> = new Set(['backoff', 'maxBackoff', 'maxAge', 'keepResults']);
/** The keys of other platforms, each with the key that an error suggests instead. */
const ELSEWHERE: ReadonlyMap<string, string> = new Map([
  ['retries', 'attempts, which includes the first'],
  ['maxRetries', 'attempts, which includes the first'],
  ['maxAttempts', 'attempts'],
  ['maxConcurrency', 'concurrency'],
  ['deadLetter', 'onFailure'],
]);

const whole = (min: number, max: number, hint = `write a whole number from ${min} to ${max}`) =>
  z.int(hint).min(min, hint).max(max, hint).optional();
const duration = (min: number, maxDays: number) =>
  whole(min, maxDays * DAY_MS, `write a duration from ${min / 1_000}s to ${maxDays}d`);
const NAME_HINT = 'write the name of a function';
/** The schema of `onSuccess` and `onFailure`, which name the function that gets a call's outcome. */
const target = z.string(NAME_HINT).refine(isLabel, NAME_HINT).optional();

const shape = {
  attempts: whole(1, 1_000),
  backoffMs: duration(0, 1),
  maxBackoffMs: duration(0, 1),
  maxAgeMs: duration(1_000, 30),
  concurrency: whole(1, limits.callsPerDataPlane),
  keepResultsMs: duration(1_000, 30),
  maxBacklog: whole(1, limits.maxCallBacklog),
  onSuccess: target,
  onFailure: target,
  external: z.literal(false, 'write true or false').optional(),
};

/** Converts the key as it was written into the canonical form, whose ranges `shape` then checks. */
function normalized(written: unknown, context: z.RefinementCtx): unknown {
  if (written === null || written === '') return {};
  // `async: false` is short for `external: false`. True is the default of `external`, and is not stored.
  if (truthOf(written) === false) return { external: false };
  if (typeof written !== 'object' || Array.isArray(written)) {
    const message =
      'write a map, such as { attempts: 3 }, or false; every function can be called asynchronously without this key, and { route: HOST, async: true } in routes queues all requests of a route';
    context.addIssue({ code: 'custom', message });
    return {};
  }
  const keys: Record<string, unknown> = {};
  const refuse = (key: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [key], message });
  for (const [key, value] of Object.entries(written)) {
    const text = (typeof value === 'string' ? value : JSON.stringify(value ?? '')).trim();
    if (DURATIONS.has(key)) {
      const ms = text === '0' ? 0 : millisecondsOf(text);
      if (ms === undefined) refuse(key, 'write a duration with a unit, such as 500ms, 30s, 5m or 7d');
      else if (`${key}Ms` in written) refuse(key, `given twice; remove ${key} or ${key}Ms`);
      keys[`${key}Ms`] = ms;
    } else if (!Object.hasOwn(shape, key)) {
      const known = Object.keys(shape).map((name) => name.replace(/Ms$/, ''));
      const hint = ELSEWHERE.has(key) ? `write ${ELSEWHERE.get(key)}` : keyHint(key, known);
      refuse(key, `no such key; ${hint ?? `use ${known.join(', ')}`}`);
      // Only the first problem is reported, so no further key gets a suggestion.
      break;
    } else if (key === 'external') {
      if (truthOf(value) !== true) keys[key] = truthOf(value);
    } else if (key.startsWith('on')) keys[key] = typeof value === 'number' ? text : value;
    else
      keys[key] = /^\d+$/.test(text)
        ? Number(text)
        : key.endsWith('Ms')
          ? (millisecondsOf(text) ?? value)
          : value;
  }
  return keys;
}

export const asyncKey: z.ZodType<AsyncSettings> = z.preprocess(
  normalized,
  z.strictObject(shape).refine(({ backoffMs = 0, maxBackoffMs = Infinity }) => backoffMs <= maxBackoffMs, {
    path: ['maxBackoff'],
    message: 'shorter than backoff; raise it or omit it',
  }),
);
