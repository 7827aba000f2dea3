/**
 * Applications for Node's own requests, which modules export without listening: Express, Koa, Fastify, a
 * `http.Server`.
 */
import { Server, type RequestListener } from 'node:http';
import { defaultOf } from './web-handler.ts';

type Method = (...given: unknown[]) => unknown;
type Application = Readonly<Partial<Record<'callback' | 'fetch' | 'listen' | 'ready' | 'routing', Method>>>;

/** @returns undefined if the module exports none, or one that also takes the web's requests */
export async function findApplication(
  module: Readonly<Record<string, unknown>>,
): Promise<RequestListener | undefined> {
  const main = defaultOf(module);
  if (main instanceof Server) return (incoming, response) => void main.emit('request', incoming, response);
  if ((typeof main !== 'function' && typeof main !== 'object') || main === null) return undefined;
  const { callback, fetch, listen, ready, routing } = main as Application;
  if (typeof listen !== 'function' || typeof fetch === 'function') return undefined;
  if (typeof main === 'function') return main as RequestListener;
  // https://koajs.com/#app-callback
  if (typeof callback === 'function') return callback.call(main) as RequestListener;
  if (typeof ready !== 'function' || typeof routing !== 'function') return undefined;
  // https://fastify.dev/docs/latest/Reference/Server/#routing
  await ready.call(main);
  return routing;
}

const TAKES_RESPONSE = /^[^(]*\(\s*\w+\s*,\s*res(?:ponse)?\b/;

/** For the log of a function that failed; undefined: its parameters are others. */
export function adviceFor(handler: (...given: never[]) => unknown): string | undefined {
  return TAKES_RESPONSE.test(String(handler))
    ? 'the handler has Node’s (request, response) signature, but is called with (request, env, ctx): write "export default createServer(handler)", with createServer from "node:http"'
    : undefined;
}
