/**
 * Reads the responses of an authority. Every failure becomes an AcmeError, and the leader decides when to try
 * again.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { z } from 'zod';
import type { AcmeFailure } from '../../core/https/failures.ts';
import { isMap } from '../../lib/objects.ts';
import { AcmeError } from '../../ports/acme.ts';

export interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Parsed if it is JSON, and otherwise text. */
  readonly data: unknown;
}

/**
 * RFC 8555, section 7.3.6, has no error type for this. Boulder and Pebble name the account's status in their
 * text.
 */
const DEACTIVATED = /\baccount\b.*\b(?:deactivated|revoked)\b/i;

export function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  throw new AcmeError({ kind: 'outage', reason: 'the authority sent a response that is not ACME' });
}

/** Seconds or a date (RFC 9110, section 10.2.3). */
export function retryAfterOf({ headers }: Response): number | undefined {
  const text = headers['retry-after'] ?? '';
  const ms = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - Date.now();
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}

/** The last part of the type of a problem document, such as `badNonce`. */
export const typeOf = (problem: unknown): string =>
  isMap(problem) && typeof problem['type'] === 'string' ? (problem['type'].split(':').at(-1) ?? '') : '';

/** One line without control characters: it goes to terminals and logs. */
export function detailOf(problem: unknown): string {
  const detail = isMap(problem) && typeof problem['detail'] === 'string' ? problem['detail'] : '';
  return [typeOf(problem), detail]
    .filter(Boolean)
    .join(': ')
    .replaceAll(/[\p{Cc}\s]+/gu, ' ');
}

function kindOf({ status, data }: Response): AcmeFailure['kind'] {
  const type = typeOf(data);
  if (status === 429 || type === 'rateLimited') return 'rate-limit';
  if (type === 'accountDoesNotExist') return 'no-account';
  if (type === 'unauthorized' && DEACTIVATED.test(detailOf(data))) return 'deactivated';
  if (status === 404) return 'lost';
  // Without a problem document, the response is from a proxy or another server.
  return status >= 500 || ['', 'badNonce', 'userActionRequired'].includes(type) ? 'outage' : 'rejected';
}

/** @throws AcmeError */
export function demandSuccess(response: Response): Response {
  if (response.status < 300) return response;
  const reason = `the authority responded with ${response.status} ${detailOf(response.data)}`.trim();
  const kind = kindOf(response);
  // ZeroSSL sends a day in other responses too (https://github.com/acmesh-official/acme.sh/issues/6221).
  const asksToWait = kind === 'rate-limit' || response.status === 503;
  throw new AcmeError({ kind, reason, retryAfterMs: asksToWait ? retryAfterOf(response) : undefined });
}
