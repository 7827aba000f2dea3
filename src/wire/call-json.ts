/** The stored request or response of a call, as the API and outcomes show it. */
import { isUtf8 } from 'node:buffer';
import type { CallRequest, CallResponse } from '../core/model/call.ts';
import { SINCE_HEADER } from '../core/model/functions/trigger.ts';

const CREDENTIALS: ReadonlySet<string> = new Set(['authorization', 'cookie']);

interface ShownContent {
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly encoding: 'utf8' | 'base64';
}

const shownHeaders = ({ headers }: CallRequest | CallResponse): (readonly [name: string, value: string])[] =>
  headers
    .filter(([name]) => name !== SINCE_HEADER)
    .map(([name, value]) => [name, CREDENTIALS.has(name) ? '(hidden)' : value] as const);

/** @param isBinary chooses base64 for text too */
export function shownContent(part: CallRequest | CallResponse, isBinary = false): ShownContent {
  const encoding = isBinary || !isUtf8(part.body) ? 'base64' : 'utf8';
  const headers = Object.fromEntries(shownHeaders(part));
  return { headers, body: Buffer.from(part.body).toString(encoding), encoding };
}

/** Adds all headers as lines if a name is repeated, because `headers` has only its last value. */
export function wholeContent(part: CallRequest | CallResponse): ShownContent & { rawHeaders?: string } {
  const content = shownContent(part);
  const lines = shownHeaders(part).map(([name, value]) => `${name}: ${value}`);
  const isRepeated = lines.length > Object.keys(content.headers).length;
  return isRepeated ? { ...content, rawHeaders: lines.join('\n') } : content;
}
