/**
 * A call as callers and the functions `onSuccess` and `onFailure` see it
 * (docs/reference/requests.md#asynchronous-calls).
 */
import {
  RESULT_NOT_KEPT,
  type CallContent,
  type CallHead,
  type CallRequest,
  type CallResponse,
} from '../core/model/call.ts';
import { limits } from '../lib/limits.ts';
import { shownContent } from '../wire/call-json.ts';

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
    resultError: head.isTruncated ? RESULT_NOT_KEPT : undefined,
  };
}

/**
 * The body of a call to `onSuccess` or `onFailure`. Only a failed call still has its request. A body is whole
 * or absent.
 */
export function outcomeOf(head: CallHead, content: CallContent): Uint8Array {
  const { response } = content;
  const request = head.state === 'failed' ? content.request : undefined;
  const notSent = `the body does not fit into this outcome; run baton calls show ${head.id}`;
  const encoded = (isBinary: boolean, bytes: number): Uint8Array => {
    const requestBytes = request?.body.length ?? 0;
    const requestError = requestBytes > bytes ? notSent : undefined;
    const left = requestError === undefined ? bytes - requestBytes : bytes;
    const tooLong = (response?.body.length ?? 0) > left ? notSent : undefined;
    const responseError = head.isTruncated ? RESULT_NOT_KEPT : tooLong;
    const shown = {
      ...statusOf(head),
      request: request && {
        method: request.method,
        path: request.target,
        ...partOf(request, isBinary, requestError),
      },
      response: response && { status: response.status, ...partOf(response, isBinary, responseError) },
    };
    return Buffer.from(JSON.stringify(shown));
  };
  // JSON's escapes make control characters six times as long.
  const whole = encoded(false, Number.POSITIVE_INFINITY);
  return whole.length <= 1.5 * limits.callBodyBytes ? whole : encoded(true, limits.callBodyBytes);
}

/** @param error why the body is omitted */
function partOf(part: CallRequest | CallResponse, isBinary: boolean, error: string | undefined): object {
  if (error === undefined) return shownContent(part, isBinary);
  const { headers } = shownContent({ ...part, body: new Uint8Array(0) });
  return { headers, truncated: true, error };
}
