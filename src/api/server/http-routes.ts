/** The routes of the HTTP/JSON API: method and path, and the service method that they call. */
import type { FunctionMessage } from '../../wire/gen/baton/api/v1/api.ts';
import { newSecret } from './access.ts';
import { documentFromWire, writtenToWire } from '../resources/document.ts';
import {
  cursorsOf,
  namedDocument,
  routingOf,
  successorOf,
  targetOf,
  tokenOf,
  truth,
  wholeNumber,
  type BodyKind,
} from './http-input.ts';
import type { ApiMethods } from '../methods.ts';

export interface RouteInput {
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Parsed JSON; undefined without a body. */
  readonly body: unknown;
  /** Makes a request id "<base>-<nonce>" for a caller that sent none. */
  readonly freshRequestId: () => string;
}

export type HttpMethod = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface Route {
  readonly method: HttpMethod;
  /** `{name}` stands for one segment. */
  readonly path: string;
  readonly calls: keyof ApiMethods;
  readonly summary: string;
  readonly query: readonly { readonly name: string; readonly description: string }[];
  readonly body: BodyKind | 'none';
  readonly request: (input: RouteInput) => unknown;
  /** Converts the reply to the keys that users write. */
  readonly reply?: (reply: never) => unknown;
}

const shown = (row: FunctionMessage): unknown => ({
  ...row,
  spec: row.spec === undefined ? undefined : documentFromWire(row.spec),
});

const REQUEST_ID = {
  name: 'requestId',
  description: '"<commit index>-<nonce>"; a retry with the same id takes effect once',
};
const IF_GENERATION = {
  name: 'ifGeneration',
  description: 'only if it is at this generation; 0: only if it is new',
};

/** The fields that every change of a function takes from path and query. */
const mutation = ({ params, query, freshRequestId }: RouteInput): object => ({
  name: params['name'],
  requestId: query.get('requestId') ?? freshRequestId(),
  ifGeneration: wholeNumber(query, 'ifGeneration'),
});

const list = (path: string, calls: keyof ApiMethods, summary: string): Route => ({
  method: 'GET',
  path,
  calls,
  summary,
  query: [],
  body: 'none',
  request: () => ({}),
});

const PAGE = [
  { name: 'pageSize', description: 'at most so many rows; without this and pageToken: all' },
  { name: 'pageToken', description: 'nextPageToken of the last answer' },
];

const page = ({ query }: Pick<RouteInput, 'query'>): object => {
  const size = wholeNumber(query, 'pageSize');
  return { pageSize: size && Math.min(size, 2 ** 32 - 1), pageToken: query.get('pageToken') ?? undefined };
};

const paged = (path: string, calls: keyof ApiMethods, summary: string): Route => ({
  ...list(path, calls, summary),
  query: PAGE,
  request: page,
});

export const routes: readonly Route[] = [
  paged('/v1/status', 'getStatus', 'The cluster as the leader sees it, and the state of every replica'),
  list('/v1/replica', 'getReplica', 'The state of this replica; works without a leader'),
  {
    ...paged('/v1/functions', 'listFunctions', 'All functions'),
    reply: (reply: { rows: readonly FunctionMessage[] }) => ({ ...reply, rows: reply.rows.map(shown) }),
  },
  {
    ...list('/v1/functions/{name}', 'getFunction', 'One function'),
    request: ({ params }) => ({ name: params['name'] }),
    reply: shown,
  },
  {
    method: 'PUT',
    path: '/v1/functions/{name}',
    calls: 'putFunction',
    summary: 'Creates a function, or adds a revision to it',
    query: [
      REQUEST_ID,
      IF_GENERATION,
      { name: 'trial', description: 'start this version once before it is registered (default true)' },
    ],
    body: 'function',
    request: ({ params, query, body, freshRequestId }) => ({
      function: writtenToWire(namedDocument(body, params['name'] ?? '')),
      requestId: query.get('requestId') ?? freshRequestId(),
      ifGeneration: wholeNumber(query, 'ifGeneration'),
      trial: truth(query, 'trial', true),
    }),
  },
  {
    method: 'DELETE',
    path: '/v1/functions/{name}',
    calls: 'deleteFunction',
    summary: 'Deletes a function',
    query: [REQUEST_ID, IF_GENERATION],
    body: 'none',
    request: mutation,
  },
  {
    ...list('/v1/functions/{name}/revisions', 'getFunction', 'The revisions of a function that are kept'),
    request: ({ params }) => ({ name: params['name'] }),
    reply: ({ revisions }: FunctionMessage) => ({ rows: revisions }),
  },
  {
    method: 'PUT',
    path: '/v1/functions/{name}/traffic',
    calls: 'routeFunction',
    summary: 'Sets which revisions get the function’s requests, and their tags',
    query: [REQUEST_ID, IF_GENERATION],
    body: 'traffic',
    request: (input) => ({ ...mutation(input), ...routingOf(input.body) }),
  },
  {
    method: 'POST',
    path: '/v1/functions/{name}/rollback',
    calls: 'rollbackFunction',
    summary: 'Gives all traffic to an earlier revision',
    query: [REQUEST_ID, IF_GENERATION],
    body: 'rollback',
    request: (input) => ({ ...mutation(input), to: targetOf(input.body) }),
  },
  paged('/v1/workers', 'listWorkers', 'Workers as last reported'),
  {
    ...list('/v1/workers/{worker}/cordon', 'setCordon', 'Stops placing sandboxes on a worker'),
    method: 'POST',
    request: ({ params }) => ({ worker: params['worker'], on: true }),
  },
  {
    ...list('/v1/workers/{worker}/uncordon', 'setCordon', 'Allows placing sandboxes on a worker again'),
    method: 'POST',
    request: ({ params }) => ({ worker: params['worker'], on: false }),
  },
  {
    ...list(
      '/v1/workers/{worker}/drain',
      'drainWorker',
      'Stops placing sandboxes on a worker, and moves its sandboxes to other workers',
    ),
    method: 'POST',
    request: ({ params }) => ({ worker: params['worker'] }),
  },
  {
    ...list('/v1/workers/{worker}/drain', 'getDrain', 'The progress of a worker’s drain'),
    request: ({ params }) => ({ worker: params['worker'] }),
  },
  paged('/v1/sandboxes', 'listSandboxes', 'Sandboxes as the leader knows them'),
  list('/v1/data-planes', 'listDataPlanes', 'Data planes as last reported'),
  {
    ...list('/v1/events', 'listEvents', 'What the leader did and why, oldest first'),
    query: [
      { name: 'after', description: 'seq of the last answer: returns only later events' },
      { name: 'afterTerm', description: 'term of the last answer; use together with after' },
      { name: 'kind', description: 'only of this kind (docs/reference/events.md); may be repeated' },
      { name: 'function', description: 'only about this function' },
      { name: 'limit', description: 'how many of the latest events' },
      ...PAGE,
    ],
    request: ({ query }) => ({
      after: wholeNumber(query, 'after') ?? 0,
      afterTerm: wholeNumber(query, 'afterTerm') ?? 0,
      kinds: query.getAll('kind'),
      function: query.get('function') ?? '',
      limit: wholeNumber(query, 'limit'),
      ...page({ query }),
    }),
  },
  {
    ...list('/v1/logs', 'getLogs', 'Output of a function or a sandbox'),
    query: [
      { name: 'function', description: 'name of the function' },
      { name: 'sandbox', description: 'id of the sandbox' },
      { name: 'cursor', description: 'WORKER:AFTER of the last answer; may be repeated' },
      { name: 'limit', description: 'maximum number of lines' },
    ],
    request: ({ query }) => ({
      function: query.get('function') ?? '',
      sandbox: query.get('sandbox') ?? '',
      cursors: cursorsOf(query),
      limit: wholeNumber(query, 'limit') ?? 0,
    }),
  },
  {
    method: 'POST',
    path: '/v1/leadership/transfer',
    calls: 'transferLeadership',
    summary: 'Transfers leadership to another replica',
    query: [],
    body: 'transfer',
    request: ({ body }) => ({ to: successorOf(body) }),
  },
  list('/v1/caller', 'getCaller', 'Name, role and prefix of the token of this call'),
  list('/v1/tokens', 'listTokens', 'The named tokens, without their secrets'),
  {
    ...list('/v1/tokens', 'createToken', 'Creates a token; only this answer has its secret'),
    method: 'POST',
    body: 'token',
    request: ({ body, freshRequestId }) => ({
      ...tokenOf(body),
      token: newSecret(),
      requestId: freshRequestId(),
    }),
  },
  {
    ...list('/v1/tokens/{name}', 'revokeToken', 'Revokes a token'),
    method: 'DELETE',
    query: [REQUEST_ID],
    request: mutation,
  },
];

/** Planned features: a request for them gets an error that names the feature. */
const LATER: readonly (readonly [pattern: RegExp, feature: string])[] = [
  [/^\/v1\/secrets\b/, 'secrets'],
  [/^\/v1\/quotas\b/, 'quotas'],
  [/^\/v1\/(calls|async-calls)\b/, 'asynchronous invocation'],
  [/^\/dashboard\b/, 'the dashboard'],
];

export function laterFeature(path: string): string | undefined {
  return LATER.find(([pattern]) => pattern.test(path))?.[1];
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
