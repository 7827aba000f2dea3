/** Calls a receiver of alerts. It follows no redirect, and reads no response body, which could repeat the secret URL. */
import { once } from 'node:events';
import { request as plainRequest, STATUS_CODES, type IncomingMessage } from 'node:http';
import { request as tlsRequest } from 'node:https';
import type { CallWebhook } from '../../ports/webhook.ts';

const TIMEOUT_MS = 10_000;

export const callWebhook: CallWebhook = async (url, payload) => {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const headers = { 'user-agent': 'baton', ...(payload && { 'content-type': payload.contentType }) };
  try {
    const request = url.startsWith('https:') ? tlsRequest : plainRequest;
    // Node sends the URL's user and password as basic authentication.
    const sent = request(url, { method: payload ? 'POST' : 'GET', headers, signal, agent: false });
    sent.on('error', () => undefined).end(payload?.body);
    const [response] = (await once(sent, 'response', { signal })) as [IncomingMessage];
    response.destroy();
    const { statusCode: status = 0 } = response;
    if (status >= 200 && status < 300) return undefined;
    const reason = `it responds with ${status} ${STATUS_CODES[status] ?? ''}`.trim();
    return { reason, retryAfterMs: retryAfterMs(response.headers['retry-after']) };
  } catch (error) {
    const { code = 'unknown cause' } = error as NodeJS.ErrnoException;
    const reason = signal.aborted
      ? `no response in ${TIMEOUT_MS / 1_000} s`
      : `the connection failed (${code})`;
    return { reason, retryAfterMs: 0 };
  }
};

/** Seconds or a date (RFC 9110, section 10.2.3). */
function retryAfterMs(header = ''): number {
  const ms = /^\d+(\.\d+)?$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - Date.now();
  return ms > 0 ? Math.ceil(ms) : 0;
}
