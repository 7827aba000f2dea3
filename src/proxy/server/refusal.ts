/**
 * Builds the JSON error response for a request that is rejected before it reaches a data plane's role, for
 * example because it is malformed. caller-connection.ts and h2-connection.ts use it, and so does the worker's
 * call-relay.ts. The role gives each request a call id (`x-call-id`) that identifies it. A rejected request
 * has none yet, so it gets a new one here.
 */
import { randomUUID } from 'node:crypto';
import type { HeaderList } from '../../ports/http-front.ts';

/**
 * Returns the response for an error, whose `answer` gives the HTTP status and the code for `x-baton-error`.
 * @param component the name of the rejecting part of baton, such as `data-plane`
 */
export function refusalOf(
  {
    message,
    answer: { status, reason },
  }: { readonly message: string; readonly answer: { readonly status: number; readonly reason: string } },
  component: string,
): { readonly status: number; readonly headers: HeaderList; readonly body: Buffer } {
  const callId = randomUUID();
  const headers = [
    ['content-type', 'application/json'],
    ['x-baton-error', reason],
    ['x-call-id', callId],
  ] as const;
  return {
    status,
    headers,
    body: Buffer.from(`${JSON.stringify({ component, reason, message, callId })}\n`),
  };
}
