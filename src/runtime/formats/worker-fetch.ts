/**
 * Lets `fetch` and `Request` accept the requests that Workers build from their callers', as workerd does.
 *
 * That is a stream without `duplex`, or the caller's headers with another body. A forwarded request does not
 * follow redirects.
 */

import { ReadableStream } from 'node:stream/web';
import { useClasses, webClasses } from '../web-classes.ts';

/** workerd ignores these in a request that it sends, and Node rejects them. */
const FRAMING = ['connection', 'expect', 'keep-alive', 'transfer-encoding'];

const lengths = new WeakMap<ReadableStream, string>();

/** A request with this body gets a Content-Length, which object stores and WSGI servers require. */
export function noteLength(body: ReadableStream, length: string): void {
  lengths.set(body, length);
}

export function relaxRequests(): void {
  const { fetch, Request } = globalThis;
  globalThis.fetch = async (input, init) => fetch(input, sendable(input, init));
  globalThis.Request = new Proxy(Request, {
    construct(target, [input, init]: ConstructorParameters<typeof Request>, newTarget) {
      const hasBody = init?.body !== undefined && init.body !== null;
      return Reflect.construct(target, [input, hasBody ? sendable(input, init) : init], newTarget) as Request;
    },
  });
  useClasses(globalThis);
}

function sendable(input: string | URL | Request, given: RequestInit | undefined): RequestInit {
  const { Headers, Request } = webClasses();
  const init = given instanceof Request ? optionsOf(given) : given;
  const request = input instanceof Request ? input : undefined;
  const headers = new Headers(init?.headers ?? request?.headers);
  for (const name of FRAMING) headers.delete(name);
  const body = init?.body ?? request?.body;
  // The header may be that of the caller's request, whose body was replaced. Node measures any body that is
  // no stream.
  const length = body instanceof ReadableStream ? (lengths.get(body) ?? headers.get('content-length')) : null;
  if (length === null) headers.delete('content-length');
  else headers.set('content-length', length);
  // Node requires `duplex` with a stream.
  return { duplex: 'half', ...init, headers };
}

/** A spread would miss these, because they are accessors. */
function optionsOf({ method, headers, body, redirect, signal }: Request): RequestInit {
  return { method, headers, body, redirect, signal };
}
