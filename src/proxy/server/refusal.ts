/** The answer by which the listener itself refuses a request. */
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
