/**
 * Sends a test call, which is an HTTP request to a function that a user makes in the dashboard, from a
 * replica to a data plane. It reads the beginning of the response. The API call `invokeFunction` (invoke.ts)
 * uses it.
 */
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { rootCertificates } from 'node:tls';
import { BatonError, explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { Identity } from '../../tls/identity.ts';
import type { SendTestCall, TestRequest, TestResponse } from '../methods/call.ts';

/** A request with one of these methods and no body gets no `Content-Length`. */
const BODILESS_METHODS = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE']);

/**
 * Returns the sender. It tries the next data plane only after a refused connection, because only then is it
 * certain that the request did not arrive.
 */
export function testCallSender(identity: Identity | undefined): SendTestCall {
  return async function send([url = '', ...others], request) {
    const signal = AbortSignal.timeout(limits.testCallMs);
    try {
      return await read(await responseOf(url, request, identity, signal));
    } catch (cause) {
      const isRefused = cause instanceof Error && 'code' in cause && cause.code === 'ECONNREFUSED';
      if (isRefused && others.length > 0) return send(others, request);
      const why = signal.aborted ? `${limits.testCallMs / 1_000} s have passed` : explain(cause);
      throw new BatonError('unavailable', `no response from the data plane at ${url}: ${why}`, {
        hint: 'call the function with baton invoke',
      });
    }
  };
}

function responseOf(
  url: string,
  { method, target, headers, body }: TestRequest,
  identity: Identity | undefined,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const bytes = Buffer.from(body);
  const length = body === '' && BODILESS_METHODS.has(method) ? [] : ['content-length', `${bytes.length}`];
  const options = {
    method,
    signal,
    path: target,
    // Node sends headers that are given as a list as they are, and adds no `Host`.
    headers: ['host', new URL(url).host, ...headers.flat(), ...length],
    agent: false,
    maxHeaderSize: limits.requestHeaderBytes,
    // A data plane may present a public certificate, so the public roots are trusted too.
    ...(identity && { ca: [identity.authorities, ...rootCertificates] }),
  };
  return new Promise((resolve, reject) => {
    (url.startsWith('https:') ? httpsRequest : httpRequest)(url, options, resolve)
      .on('error', reject)
      .end(bytes);
  });
}

/** Reads the response. Of a body that is long, endless or broken, it returns the beginning. */
async function read(response: IncomingMessage): Promise<TestResponse> {
  const timer = setTimeout(() => response.destroy(), limits.testCallBodyMs);
  const chunks: Buffer[] = [];
  let bytes = 0;
  response.on('data', (chunk: Buffer) => {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > limits.testCallBytes) response.destroy();
  });
  await new Promise((resolve) => response.on('error', resolve).on('close', resolve));
  clearTimeout(timer);
  const isCut = bytes > limits.testCallBytes;
  const all = Buffer.concat(chunks);
  let end = Math.min(bytes, limits.testCallBytes);
  // A cut within a UTF-8 character would make text look binary.
  while (isCut && end > limits.testCallBytes - 3 && ((all[end] ?? 0) & 0xc0) === 0x80) end--;
  const headers = Object.entries(response.headers).map(([name, value]) => [name, [value].flat().join(', ')]);
  return {
    status: response.statusCode ?? 0,
    headers: Object.fromEntries(headers),
    rawHeaders: response.rawHeaders.flatMap((name, at, raw) =>
      at % 2 ? [] : [[name, raw[at + 1] ?? ''] as const],
    ),
    body: all.subarray(0, end),
    truncated: isCut || !response.complete,
  };
}
