/**
 * A subscription is an open response whose client reconnects when it ends: an upgrade, or the event stream of
 * a synchronous GET. It is the only response that baton may end as if it were complete. Data planes and the
 * JavaScript runtime share this definition.
 */

export interface OpenResponse {
  readonly method: string;
  /** The request is an attempt of an asynchronous call. */
  readonly isAsync: boolean;
  readonly status: number;
  readonly contentType: string;
}

const EVENT_STREAM = /^text\/event-stream\b/i;

export const isEventStream = (contentType: string): boolean => EVENT_STREAM.test(contentType);

export function isSubscription({ method, isAsync, status, contentType }: OpenResponse): boolean {
  return status === 101 || (method === 'GET' && !isAsync && isEventStream(contentType));
}
