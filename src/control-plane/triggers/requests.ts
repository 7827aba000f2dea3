/**
 * Builds the HTTP requests that triggers send to their functions: one for each tick (due time) of a schedule,
 * and one for each message of a stream. Headers that begin with `x-baton-` describe the trigger. A message's
 * own headers are passed on if they are valid, safe and small enough.
 */
import {
  SINCE_HEADER,
  TICK_HEADER,
  type Schedule,
  type StreamTrigger,
  type Trigger,
} from '../../core/model/functions/trigger.ts';
import { limits } from '../../lib/limits.ts';
import type { SourceMessage } from '../../ports/message-sources.ts';
import type { OwnCall } from '../calls/leader-calls.ts';

type CallRequest = Omit<OwnCall, 'key'>;

const NO_BODY: Uint8Array = new Uint8Array(0);
/**
 * Matches a header's name (RFC 9110, section 5.1), but without `_`, which CGI programs cannot distinguish
 * from `-`.
 */
const FIELD_NAME = /^[a-z0-9!#$%&'*+.^`|~-]+$/;
/**
 * The headers of a message that are dropped. A publisher must not frame the request, or pose as a proxy or as
 * baton.
 */
const RESERVED =
  /^(host|content-length|transfer-encoding|connection|keep-alive|upgrade|te|trailer|expect|forwarded|x-real-ip|x-call-id|(proxy|x-forwarded|x-baton)-.*)$/;

function requestOf({ path = '/', since }: Trigger, own: OwnCall['headers'], body: Uint8Array): CallRequest {
  const headers = since === undefined ? own : [...own, [SINCE_HEADER, `${since}`] as const];
  return { method: 'POST', target: path, headers, body };
}

export function tickRequest(schedule: Schedule, kind: 'schedule' | 'manual', tickMs: number): CallRequest {
  const headers = [
    ['x-baton-trigger', kind],
    [TICK_HEADER, new Date(tickMs).toISOString()],
    ...('cron' in schedule ? [['x-baton-cron', printable(schedule.cron)] as const] : []),
  ] as const;
  return requestOf(schedule, headers, NO_BODY);
}

export function messageRequest(trigger: StreamTrigger, message: SourceMessage): CallRequest {
  const headers: (readonly [string, string])[] = [
    ['x-baton-trigger', 'source'],
    ['x-baton-source', trigger.source],
    ['x-baton-stream', printable(trigger.stream)],
    ['x-baton-subject', printable(message.subject).slice(0, limits.sourceHeaderBytes / 2)],
    ['x-baton-sequence', `${message.seq}`],
  ];
  let bytes = 0;
  for (const [given, text] of message.headers) {
    if (given.length + text.length > limits.sourceHeaderBytes) continue;
    const [field, value] = [given.toLowerCase(), printable(text)];
    const size = field.length + value.length;
    if (!FIELD_NAME.test(field) || RESERVED.test(field) || bytes + size > limits.sourceHeaderBytes) continue;
    bytes += size;
    headers.push([field, value]);
  }
  return requestOf(trigger, headers, message.body);
}

/** Percent-encodes all but printable ASCII, because NATS allows any UTF-8 in subjects and headers. */
function printable(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]+/g, (other) =>
    Buffer.from(other).toString('hex').toUpperCase().replaceAll(/../g, '%$&'),
  );
}
