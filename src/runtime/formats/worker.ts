/** Gives the handler of a Cloudflare Worker the request and the context that it has on Cloudflare. */
import { withNodeGlobals } from '../undici.ts';
import { webClasses } from '../web-classes.ts';
import type { Handler } from '../web-handler.ts';
import { noteLength } from './worker-fetch.ts';

/**
 * Workers trust these, because Cloudflare sets them:
 * https://developers.cloudflare.com/fundamentals/reference/http-headers/
 */
const SET_BY_CLOUDFLARE = /^cf-(?:connecting-.*|ip.*|ray|visitor|worker|access-authenticated-user-email)$/;

export function asWorker(handler: Handler): Handler {
  return (request, env, context) =>
    handler(
      workerRequest(request),
      env,
      // There is no origin server to pass a request to, and no service binding that has props.
      Object.assign(context, { passThroughOnException: () => undefined, props: {} }),
    );
}

function workerRequest(original: Request): Request {
  const { Request } = webClasses();
  // A Worker that forwards its request passes a redirect on to the caller.
  const request = withNodeGlobals(() => new Request(original, { redirect: 'manual' }));
  const { headers } = request;
  // A data plane sends this header only behind a trusted proxy, which may be Cloudflare.
  const behindProxy = headers.get('x-real-ip');
  if (behindProxy === null)
    for (const name of [...headers.keys()].filter((key) => SET_BY_CLOUDFLARE.test(key))) headers.delete(name);
  const address = behindProxy ?? headers.get('x-forwarded-for');
  if (address !== null) {
    headers.set('cf-connecting-ip', address);
    headers.set('x-real-ip', address);
  }
  const length = headers.get('content-length');
  if (length !== null && request.body !== null) noteLength(request.body, length);
  return Object.defineProperty(request, 'cf', { value: {} });
}
