/**
 * The routes of the HTTP/JSON API, derived from the records of the calls (call.ts). A replica's HTTP server
 * and the proxy of `baton dashboard` use this file to find a request's route, to build the call's request
 * message, and to shape its reply. openapi.ts describes the same routes.
 */
import type { AnyCall, AnyRoute } from '../methods/call.ts';
import { text, wholeNumber, type Parameter } from '../methods/http-input.ts';
import { callOf, RESOURCES } from '../methods/index.ts';
import type { Method } from '../methods/types.ts';
import { emptyRequest } from './proto.ts';

export interface Route extends AnyRoute {
  /** The section of the reference page that has the route, which is also its OpenAPI tag. */
  readonly resource: string;
  /** The API call that the route makes. */
  readonly calls: Method;
  readonly method: string;
  /** The path, in which `{name}` stands for one segment. */
  readonly path: string;
  /** The route's own query parameters, and those of paged calls and mutations. */
  readonly parameters: readonly (Parameter<unknown> & { readonly name: string; readonly field: string })[];
}

const HTTP_METHODS = ['GET', 'PUT', 'POST', 'DELETE'];

const PAGE = {
  pageSize: wholeNumber('maximum number of rows; 0: as many as fit in a page', 2 ** 32 - 1),
  pageToken: text('`nextPageToken` of the previous response'),
};
const MUTATION = { requestId: text('`COMMIT_INDEX-NONCE`; a retry with the same id takes effect once') };

function routeOf(resource: string, calls: Method, { paged, mutates }: AnyCall, route: AnyRoute): Route {
  const [method = '', path = ''] = route.route.split(' ');
  const query = { ...(mutates && !route.isNeverRetried && MUTATION), ...route.query, ...(paged && PAGE) };
  const parameters = Object.entries<Parameter<unknown>>(query).map(([field, parameter]) => ({
    name: field,
    field,
    ...parameter,
  }));
  return { ...route, resource, calls, method, path, parameters };
}

/**
 * All routes. Those of a resource are sorted, because the order of a module's exports depends on how it is
 * loaded.
 */
export const routes: readonly Route[] = Object.entries(RESOURCES).flatMap(([resource, records]) =>
  (Object.keys(records) as Method[])
    .flatMap((calls) => callOf(calls).http.map((route) => routeOf(resource, calls, callOf(calls), route)))
    .sort(
      (a, b) =>
        Number(a.path > b.path) - Number(a.path < b.path) ||
        HTTP_METHODS.indexOf(a.method) - HTTP_METHODS.indexOf(b.method),
    ),
);

export interface RouteInput {
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** The parsed JSON, or undefined without a body. */
  readonly body: unknown;
  /** Makes a request id for a caller that sent none. */
  readonly freshRequestId: () => string;
}

/**
 * Builds the call's request message from the path, the query and the body.
 * @throws BatonError `invalid-argument`
 */
export function requestOf(route: Route, { params, query, body, freshRequestId }: RouteInput): object {
  const request: Record<string, unknown> = { ...emptyRequest(route.calls), ...params };
  if (callOf(route.calls).mutates) request['requestId'] = freshRequestId();
  for (const { field, name, parse } of route.parameters)
    request[field] = parse(query.getAll(name), name) ?? request[field];
  return { ...request, ...route.body?.parse(body, params), ...route.sets?.() };
}

export function responseOf({ rows, toJson }: Route, reply: Readonly<Record<string, unknown>>): unknown {
  return rows === undefined ? (toJson?.(reply) ?? reply) : { rows: reply[rows] };
}

export type Match =
  | { readonly kind: 'route'; readonly route: Route; readonly params: Readonly<Record<string, string>> }
  | { readonly kind: 'wrong-method'; readonly allowed: readonly string[] }
  | { readonly kind: 'none' };

export function matchRoute(method: string, path: string): Match {
  const allowed: string[] = [];
  for (const route of routes) {
    const params = matchPath(route.path, path);
    if (params === undefined) continue;
    if (route.method === method) return { kind: 'route', route, params };
    allowed.push(route.method);
  }
  return allowed.length === 0 ? { kind: 'none' } : { kind: 'wrong-method', allowed };
}

/** Returns the values of the pattern's `{name}` segments, or undefined if the path does not match. */
export function matchPath(pattern: string, path: string): Record<string, string> | undefined {
  const wanted = pattern.split('/');
  const given = path.split('/');
  if (wanted.length !== given.length) return undefined;
  const params: Record<string, string> = {};
  for (const [i, part] of wanted.entries()) {
    const value = given[i] ?? '';
    if (part.startsWith('{')) params[part.slice(1, -1)] = value;
    else if (part !== value) return undefined;
  }
  return params;
}
