/**
 * Builds the JSON error response for a request that is rejected before it reaches a data plane's role, for
 * example because it is malformed. The listener's connections use it, and so does the worker's call-relay.ts.
 * Such a request has no call id yet, so it gets a new one.
 */
import { randomUUID } from 'node:crypto';
import type { HeaderList } from '../../ports/http-front.ts';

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
