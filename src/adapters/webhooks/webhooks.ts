/**
 * Calls a receiver of alerts. It follows no redirect, and quotes no response body, which could repeat the
 * secret URL. This module is loaded on demand.
 */
import { STATUS_CODES } from 'node:http';
import type { Dispatcher } from 'undici';
import type { Payload } from '../../core/alerts/formats.ts';
import { isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { within } from '../../lib/waiting.ts';
import { connectionCode, loginHeader, outboundAgent } from '../../os/outbound.ts';
import type { CallWebhook, DeliveryFailure } from '../../ports/webhook.ts';
import { systemClock } from '../../os/clock.ts';

const TIMEOUT_MS = limits.alertDeliveryMs;
const BODY_MS = 1_000;
const MAX_BYTES = 65_536;
/** It comes with status 200 (https://healthchecks.io/docs/http_api). */
const UNKNOWN_CHECK = 'OK (not found)';

export const callWebhook: CallWebhook = async (url, payload) => {
  let agent: Dispatcher | undefined;
  try {
    agent = outboundAgent(
      { connectMs: TIMEOUT_MS, silenceMs: TIMEOUT_MS, maxBytes: MAX_BYTES },
      new URL(url),
    );
    const response = await within(systemClock, TIMEOUT_MS, send(agent, new URL(url), payload));
    if (response !== undefined) return await failureIn(response);
    return { reason: `no response in ${TIMEOUT_MS / 1_000} s`, retryAfterMs: 0 };
  } catch (error) {
    const reason = isBatonError(error) ? error.message : `the connection failed (${connectionCode(error)})`;
    return { reason, retryAfterMs: 0 };
  } finally {
    void agent?.destroy();
  }
};

function send(agent: Dispatcher, url: URL, payload: Payload | undefined): Promise<Dispatcher.ResponseData> {
  return agent.request({
    origin: url.origin,
    path: url.pathname + url.search,
    method: payload ? 'POST' : 'GET',
    headers: {
      'user-agent': 'baton',
      ...loginHeader(url),
      ...(payload && { 'content-type': payload.contentType }),
    },
    body: payload?.body ?? null,
  });
}

async function failureIn({
  statusCode: status,
  headers,
  body,
}: Dispatcher.ResponseData): Promise<DeliveryFailure | undefined> {
  if (status >= 300) {
    const reason = `it responds with ${status} ${STATUS_CODES[status] ?? ''}`.trim();
    // Discord's header is always in seconds. Its Retry-After may be in milliseconds.
    const pause = headers['x-ratelimit-reset-after'] ?? headers['retry-after'];
    return { reason, retryAfterMs: pauseMs(String(pause ?? '')) };
  }
  const text = await within(systemClock, BODY_MS, body.text()).catch(() => undefined);
  if (text?.trim() !== UNKNOWN_CHECK) return undefined;
  return { reason: `it responds with "${UNKNOWN_CHECK}", so it has no such check`, retryAfterMs: 0 };
}

/** Seconds or a date (RFC 9110, section 10.2.3). */
function pauseMs(header: string): number {
  const ms = /^\d+(\.\d+)?$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - Date.now();
  return ms > 0 ? Math.ceil(ms) : 0;
}
