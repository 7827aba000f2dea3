/** A call as callers and the functions `onSuccess` and `onFailure` see it (docs/functions/async.md). */
import { isUtf8 } from 'node:buffer';
import type { CallHead, CallResponse } from '../core/model/call.ts';
import { limits } from '../lib/limits.ts';

const iso = (ms: number): string => new Date(ms).toISOString();

/** Fields without a value are undefined, so JSON omits them. */
export function statusOf(head: CallHead): Readonly<Record<string, unknown>> {
  return {
    id: head.id,
    function: head.name,
    state: head.state,
    attempts: head.attempts,
    dueAt: iso(head.dueMs),
    createdAt: iso(head.createdMs),
    endedAt: head.endedMs === 0 ? undefined : iso(head.endedMs),
    status: head.status === 0 ? undefined : head.status,
    error: head.error === '' ? undefined : head.error,
    truncated: head.isTruncated ? true : undefined,
  };
}

/** The body of a call to `onSuccess` or `onFailure`. */
export function outcomeOf(head: CallHead, response: CallResponse | undefined): Uint8Array {
  const encoded = (encoding: 'utf8' | 'base64'): Uint8Array => {
    const shown = response && {
      status: response.status,
      headers: Object.fromEntries(response.headers),
      body: Buffer.from(response.body).toString(encoding),
      encoding,
    };
    return Buffer.from(JSON.stringify({ ...statusOf(head), response: shown }));
  };
  if (response !== undefined && !isUtf8(response.body)) return encoded('base64');
  // JSON's escapes make control characters six times as long.
  const text = encoded('utf8');
  return text.length <= 1.5 * limits.callBodyBytes ? text : encoded('base64');
}
