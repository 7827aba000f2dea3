/**
 * The local HTTP server of `baton dashboard`. It serves the dashboard, the cluster's web page, and translates
 * the page's HTTP requests into calls of the command line's gRPC client. So it needs only the gRPC addresses,
 * and has the client's token, certificate and failover.
 *
 * Every user of the machine can reach the port. So each call needs a random secret, which is part of the
 * address that the command prints.
 */
import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dashboardUrl } from '../../lib/dashboard-url.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { BatonService } from '../../wire/gen/baton/api/v1/api.ts';
import { callOf } from '../methods/index.ts';
import type { ApiClient } from '../client/client.ts';
import type { Method, MutationMethod, UnaryMethod } from '../methods/types.ts';
import { hasToken } from '../server/access.ts';
import { readJson, sendError, sendJson } from '../server/http-json.ts';
import { matchRoute, requestOf, responseOf } from '../server/http-routes.ts';
import { isFromOtherPage, isLoopbackHost } from '../server/origins.ts';
import { isDashboardRequest, sendDashboard } from './files.ts';

const HOST = '127.0.0.1';
const HINT = 'open the whole address that baton dashboard printed';
/** The calls that the page may make besides reads. The list is short because a browser stores the secret. */
const ACTIONS: ReadonlySet<Method> = new Set([
  'rollbackFunction',
  'invokeFunction',
  'retryCall',
  'cancelAllCalls',
  'purgeCalls',
]);

export interface DashboardProxy {
  /** The address of the page, including the secret. */
  readonly url: string;
  readonly close: () => void;
}

/**
 * Listens on loopback, with a new secret.
 * @param port 0 selects any free port
 * @throws BatonError `io` if the port is taken
 */
export async function startDashboardProxy(client: ApiClient, port: number): Promise<DashboardProxy> {
  const secret = randomBytes(24).toString('hex');
  const server = createServer({ maxHeaderSize: limits.requestHeaderBytes }, (request, response) => {
    serve(client, secret, request, response).catch((error: unknown) => sendError(response, error));
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', (cause) => {
      const hint = 'choose another port with --port, or omit the flag';
      reject(new BatonError('io', `cannot listen on ${HOST}:${port}`, { hint, cause }));
    });
    server.listen(port, HOST, resolve);
  });
  return {
    url: dashboardUrl(`http://${HOST}:${(server.address() as AddressInfo).port}`, secret),
    close: () => server.close().closeAllConnections(),
  };
}

async function serve(
  client: ApiClient,
  secret: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (!isLoopbackHost(request.headers.host) || isFromOtherPage(request.headers))
    throw new BatonError('forbidden', 'the proxy accepts only requests of its own page', { hint: HINT });
  const { pathname: path, searchParams: query } = new URL(request.url ?? '/', 'http://local');
  if (isDashboardRequest(request, path))
    return sendDashboard(response, path, { replicas: [], isProxy: true });
  if (!hasToken(request.headers.authorization, secret))
    throw new BatonError('unauthorized', 'the dashboard’s secret is missing or outdated', { hint: HINT });
  const match = matchRoute(request.method ?? '', path);
  if (match.kind !== 'route') throw new BatonError('not-found', `no such path: ${path.slice(0, 200)}`);
  const { route, params } = match;
  if (!isOffered(route.calls))
    throw new BatonError('forbidden', `the dashboard's proxy does not offer ${route.route}`, {
      hint: 'use the command line, or the HTTP API of a replica',
    });
  const body = route.method === 'GET' ? undefined : await readJson(request, false);
  const message = requestOf(route, { params, query, body, freshRequestId: () => '' }) as never;
  const reply = await send(client, route.calls, message);
  sendJson(response, 200, responseOf(route, reply as Record<string, unknown>));
}

function send(client: ApiClient, method: Method, message: never): Promise<unknown> {
  if (callOf(method).mutates) return client.mutate(method as MutationMethod, message);
  // The other actions have no request id by which a retry is recognized, so they are sent only once. For
  // example, a retry of `invokeFunction` after a lost connection would run the function again.
  return ACTIONS.has(method)
    ? client.callOnce(method as UnaryMethod, message)
    : client.page(method as UnaryMethod, message);
}

/**
 * Whether the proxy passes a call on: one of `ACTIONS`, or one that needs only the role `view` and is not a
 * stream.
 */
function isOffered(method: Method): boolean {
  return ACTIONS.has(method) || (callOf(method).role === 'view' && !BatonService[method].responseStream);
}
