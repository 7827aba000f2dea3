/**
 * Sends the HTTP response of a call that has a stream of replies, for http-server.ts. The body is either the
 * bytes of a download, or one JSON reply per line.
 */
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { BatonError } from '../../lib/errors.ts';
import { errorBody } from '../errors.ts';
import { withoutUnknown } from '../resources/plain.ts';

export const JSON_LINES = 'application/x-ndjson';

/** Starts the call. The signal aborts when the response closes. */
type Open = (closed: AbortSignal) => AsyncGenerator;

export async function sendDownload(response: ServerResponse, open: Open): Promise<void> {
  const replies = open(closedSignal(response));
  const pieces = (async function* () {
    for await (const reply of replies) yield (reply as { data: Uint8Array }).data;
  })();
  // An error before the first piece can still be sent as the response.
  const first = await pieces.next();
  response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' });
  if (first.done !== true) response.write(first.value);
  await pipeline(Readable.from(pieces), response).catch((cause: unknown) => {
    throw new BatonError('canceled', 'the download was interrupted', { cause });
  });
}

/**
 * Sends each reply as a line of JSON. An error after the first reply ends the stream with the line `{"error":
 * …}`.
 */
export async function sendJsonLines(response: ServerResponse, open: Open): Promise<void> {
  const replies = open(closedSignal(response));
  const lineOf = (value: unknown): string => `${JSON.stringify(value, withoutUnknown)}\n`;
  const first = await replies.next();
  // The last header keeps nginx from buffering.
  response.writeHead(200, {
    'content-type': JSON_LINES,
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  });
  const lines = async function* (): AsyncGenerator<string> {
    if (first.done === true) return;
    yield lineOf(first.value);
    try {
      for await (const reply of replies) yield lineOf(reply);
    } catch (error) {
      const { code, ...rest } = errorBody(error);
      yield lineOf({ error: { component: 'control-plane', reason: code, ...rest } });
    }
  };
  // Such a stream normally ends when its client leaves.
  await pipeline(lines(), response).catch(() => undefined);
}

function closedSignal(response: ServerResponse): AbortSignal {
  const closed = new AbortController();
  response.once('close', () => closed.abort());
  return closed.signal;
}
