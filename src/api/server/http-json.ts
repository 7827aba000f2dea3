/**
 * Reads the JSON bodies of HTTP requests, and sends JSON responses and errors. A replica's HTTP server and
 * the proxy of `baton dashboard` share it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { BatonError, explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { errorBody, httpStatusOf } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { withoutUnknown } from '../resources/plain.ts';

/** Reads and parses the body. An empty one gives undefined, unless it is `required`. */
export async function readJson(
  request: IncomingMessage,
  required: boolean,
  parse: (json: string) => unknown = JSON.parse,
): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > limits.apiBodyBytes)
      throw new BatonError('too-large', 'body: over 1 MiB', {
        fields: { path: 'body' },
        hint: 'put files into the artifact',
      });
    chunks.push(chunk);
  }
  if (bytes === 0 && !required) return undefined;
  // Requiring this content type keeps other sites' pages out: a browser sends it for them only after a CORS
  // preflight.
  if (!(request.headers['content-type'] ?? '').startsWith('application/json'))
    throw invalidField('content-type', 'send application/json', 'curl -H "content-type: application/json"');
  try {
    // The decoder drops a byte order mark, and refuses other encodings.
    return parse(new TextDecoder('utf-8', { fatal: true }).decode(Buffer.concat(chunks)));
  } catch (cause) {
    throw invalidField('body', 'not JSON', explain(cause));
  }
}

export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  response.statusCode = status;
  response.setHeader('content-type', 'application/json');
  response.setHeader('x-content-type-options', 'nosniff');
  response.end(`${JSON.stringify(value, withoutUnknown)}\n`);
}

export function sendError(response: ServerResponse, error: unknown): void {
  const { code, message, hint, fields } = errorBody(error);
  if (httpStatusOf(code) === 503) response.setHeader('retry-after', '1');
  if (code === 'unauthorized') response.setHeader('www-authenticate', 'Bearer');
  response.setHeader('x-baton-error', code);
  sendJson(response, httpStatusOf(code), { component: 'control-plane', reason: code, message, hint, fields });
}
