/**
 * Parses the request headers that concern asynchronous calls, which are queued and run later. `X-Baton-Async`
 * makes a request such a call, which reception.ts checks. `X-Baton-Delay` and `Idempotency-Key` are its
 * options, which submissions.ts reads. The parsers of durations also serve for `?wait` and `Retry-After`.
 */
import type { CallerIdentity } from '../../core/model/functions/access.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { limits } from '../../lib/limits.ts';
import { millisecondsOf } from '../../lib/quantities.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf } from '../http/headers.ts';

const ISO_DATE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|[+-]\d\d:?\d\d))?$/i;
const HTTP_DATE = /^[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT$/;

/**
 * Whether the request has `X-Baton-Async` with a value other than `0` or `false`. A value that is not
 * understood counts too, so that `wishesOf` rejects it.
 */
export function asksForAsync(headers: HeaderList): boolean {
  const value = headerOf(headers, 'x-baton-async');
  return value !== undefined && !/^(?:0|false)$/i.test(value);
}

/**
 * Whether the function's setting `async: false` forbids this call. The setting restricts callers other than
 * functions and holders of API tokens. They cannot delay a call, and can only make one through a route that
 * is configured as asynchronous.
 * @param isByRoute whether such a route has made the request asynchronous
 */
export function isAsyncDisabled(
  { settings }: RoutedFunction,
  headers: HeaderList,
  caller: CallerIdentity | undefined,
  isByRoute: boolean,
): boolean {
  if (settings?.async?.external !== false || /^(?:function|token):/.test(caller ?? '')) return false;
  return !isByRoute || headerOf(headers, 'x-baton-delay') !== undefined;
}

/** Parses a number of seconds, or a duration with units, into milliseconds. */
export function durationOf(text: string): number | undefined {
  return /^\d+(?:\.\d+)?$/.test(text) ? Number(text) * 1_000 : millisecondsOf(text);
}

/** Parses a duration, or a date with a time zone, into a delay. A date in the past gives 0. */
export function delayOf(text: string, nowMs: number): number | undefined {
  if (!ISO_DATE.test(text) && !HTTP_DATE.test(text)) return durationOf(text);
  const atMs = Date.parse(text);
  // Date.parse reads 30 February as a day in March.
  const day = text.slice(0, 10);
  if (Number.isNaN(atMs) || (ISO_DATE.test(text) && !new Date(day).toISOString().startsWith(day)))
    return undefined;
  return Math.max(0, atMs - nowMs);
}

/** The options that a caller has set for its call. */
export interface CallWishes {
  readonly delayMs: number;
  readonly idempotencyKey: string | undefined;
}

/** Returns the call's options, or a message that explains why a header is invalid. */
export function wishesOf(headers: HeaderList, nowMs: number): CallWishes | string {
  if (!/^(?:1|true)$/i.test(headerOf(headers, 'x-baton-async') ?? '1'))
    return 'X-Baton-Async: send 1 for an asynchronous call, or omit the header';
  const delayMs = delayOf(headerOf(headers, 'x-baton-delay') ?? '0', nowMs);
  if (delayMs === undefined)
    return 'X-Baton-Delay: send a duration such as 10m, or a date with a time zone such as 2030-01-31T08:00:00Z';
  if (delayMs > limits.callDelayMs)
    return `X-Baton-Delay: a call can be delayed by at most ${limits.callDelayMs / 86_400_000} days`;
  const idempotencyKey = headerOf(headers, 'idempotency-key');
  if (idempotencyKey === '') return 'Idempotency-Key: send a value, or omit the header';
  return { delayMs: Math.ceil(delayMs), idempotencyKey };
}
