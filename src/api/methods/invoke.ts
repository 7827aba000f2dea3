/**
 * The record (see call.ts) of the API call that sends a test request to a function, for the dashboard. The
 * replica that received the call sends the request to a data plane, because a web page may not read a data
 * plane's responses.
 */
import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { VOUCHER_HEADER } from '../../lib/voucher-header.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call, Header } from './call.ts';
import { jsonBody } from './http-input.ts';

/** Matches a token of HTTP's grammar, which is the form of a method and of a header's name. */
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
/**
 * The headers that a test call may not set. `host` could select another function, only the replica may add
 * `x-baton-voucher`, and the others change the framing.
 */
const RESERVED = /^(host|connection|content-length|transfer-encoding|upgrade|expect|x-baton-voucher)$/i;

export const invokeFunction: Call<'invokeFunction'> = {
  role: 'deploy',
  action: 'make test calls',
  timeoutMs: limits.testCallMs + 10_000,
  isLocal: () => true,
  audit: false,
  http: [
    {
      route: 'POST /v1/functions/{name}/invoke',
      summary: 'Sends a test request to a function, also to an internal one, and returns the response',
      body: jsonBody('optional', 'send {"method": "POST", "path": "/orders?id=7", "body": "text"}', () => ({
        method: z.string().default('').describe('empty: GET, or POST with a body'),
        path: z.string().default('').describe('path and query; empty: /'),
        headers: z.record(z.string(), z.string()).default({}),
        rawHeaders: z
          .string()
          .optional()
          .describe('lines of NAME: VALUE, which may repeat a name; replaces `headers`'),
        body: z.string().default(''),
      })),
    },
  ],
  async handle(request, { backend, by, call, clock, options, secret }) {
    const name = reachedName(by, request.name);
    const sent = {
      method: methodOf(request),
      target: `/function/${name}${targetOf(request.path)}`,
      headers: headersOf(request),
      body: request.body,
    };
    const urls = (await call('listDataPlanes', {}, secret)).rows.flatMap(({ live, url, internalUrl }) =>
      live ? (internalUrl ?? url) : [],
    );
    if (options.sendTestCall === undefined || urls.length === 0)
      throw new BatonError('unavailable', 'no data plane is live', {
        hint: 'run baton status to see which processes are down',
      });
    const startMs = clock.now();
    let response = await options.sendTestCall(urls, sent);
    // A data plane reports an internal function as unknown, unless the request has a voucher: a signed proof
    // of the token's right to call it. As in `baton invoke`, the voucher is sent only after that response, so
    // that other functions do not get one.
    if (response.headers['x-baton-error'] === 'unknown-function') {
      const headers = [...sent.headers, [VOUCHER_HEADER, backend.keys.vouch(by)] as const];
      response = await options.sendTestCall(urls, { ...sent, headers });
    }
    const encoding = isUtf8(response.body) ? 'utf8' : 'base64';
    return {
      ...response,
      rawHeaders: response.rawHeaders.map(lineOf).join('\n'),
      encoding,
      body: response.body.toString(encoding),
      durationMs: clock.now() - startMs,
    };
  },
};

function methodOf({ method, body }: api.InvokeFunctionRequest): string {
  if (method === '') return body === '' ? 'GET' : 'POST';
  if (TOKEN.test(method) && method.toUpperCase() !== 'CONNECT') return method.toUpperCase();
  throw invalidField(
    'method',
    `${JSON.stringify(method.slice(0, 40))} cannot be sent`,
    'use GET, POST, PUT or the like',
  );
}

/**
 * Returns the path and query. Dot segments are resolved here, so that they cannot remove the function's name.
 */
function targetOf(path: string): string {
  const url = new URL(`http://function${path.startsWith('/') ? '' : '/'}${path}`);
  return url.pathname + url.search;
}

/** Parses a line `NAME: VALUE`. As with curl, the value is sent as UTF-8. */
function parseHeader(line: string): Header {
  const at = line.indexOf(':');
  if (at > 0) return [line.slice(0, at).trim(), Buffer.from(line.slice(at + 1).trim()).toString('latin1')];
  const shown = JSON.stringify(line.slice(0, 80));
  throw invalidField('headers', `${shown} is not NAME: VALUE`, 'write one header in each line');
}

function lineOf([name, value]: Header): string {
  const bytes = Buffer.from(value, 'latin1');
  return `${name}: ${isUtf8(bytes) ? bytes.toString() : value}`;
}

function headersOf({ headers: byName, rawHeaders }: api.InvokeFunctionRequest): readonly Header[] {
  const lines = rawHeaders?.split('\n').filter((line) => line.trim() !== '');
  const headers = lines?.map(parseHeader) ?? Object.entries(byName);
  for (const [name, value] of headers) {
    const shown = JSON.stringify(name.slice(0, 80));
    if (!TOKEN.test(name) || RESERVED.test(name))
      throw invalidField('headers', `${shown} cannot be set`, 'remove it');
    if (/[^\t -~\u0080-\u00ff]/.test(value))
      throw invalidField(
        'headers',
        `${shown} contains characters that are not allowed in a header`,
        'send them in the body',
      );
  }
  return headers;
}
