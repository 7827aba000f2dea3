/**
 * The records of all API calls. Each resource is a module that exports one record per call, under the call's
 * name.
 *
 * Rights, forwarding, gRPC, the HTTP route and OpenAPI are derived from a record, whose fields call.ts
 * documents. So is the row in the audit list of a call that changes something, which `audit` refines.
 *
 * To add a call, here a read-only one for `baton counts`:
 *
 * 1. Add `rpc GetCounts(GetCountsRequest) returns (Counts)` and its messages to proto/baton/api/v1/api.proto,
 *    and run `npm run proto`. Comments on reply fields become their documentation. The build now fails until
 *    the call has a record.
 * 2. Export its record from the resource's module, here cluster.ts. The module of a new resource is also
 *    listed in this file.
 *
 *      export const getCounts: Call<'getCounts'> = {
 *        role: 'operate',
 *        action: 'read counts',
 *        needsAllNames: true,
 *        http: [{ route: 'GET /v1/counts', summary: 'Counts functions and sandboxes' }],
 *        handle: async (_request, { backend }) => ({
 *          functions: (await backend.read()).size,
 *          sandboxes: backend.leading().counts().sandboxes,
 *        }),
 *      };
 *
 *    The handler runs on the leader. `backend.read()` returns the replicated state, and `backend.leading()`
 *    the leader's soft state. That is incomplete after an election, and `backend.reported()` waits for it. A
 *    call that is open to tokens with a prefix must apply it, with `reaches` or `reachedName`.
 * 3. Add the command in cli/commands. `runs` passes a context to its action, which is already typed for the
 *    call: `context.call('getCounts', {})`.
 * 4. Test it, and add its route to the OpenAPI test in test/e2e/api.test.ts, which fails for a route that it
 *    has not called. Then run `npm run docs`.
 *
 * Other kinds of calls differ as follows, and the compiler demands these fields:
 *
 * - A mutation, such as `revokeToken`, has a `request_id` in its request, and `mutates: true`.
 *   `client.mutate` adds the id and retries.
 * - A paged list, such as `listWorkers`, has a `page_token` in its request, and `paged: ['rows']`.
 *   `client.call` reads all pages.
 * - A stream of replies, such as `followLogs`, has `stream` instead of `handle`. `client.stream` reads it.
 */
import type { Method } from './types.ts';
import * as alerts from './alerts.ts';
import * as artifacts from './artifacts.ts';
import * as asyncCalls from './async-calls.ts';
import * as audit from './audit.ts';
import * as backups from './backups.ts';
import type { AnyCall, Call } from './call.ts';
import * as callsOverview from './calls-overview.ts';
import * as cluster from './cluster.ts';
import * as functions from './functions.ts';
import * as hosts from './hosts.ts';
import * as https from './https.ts';
import * as invoke from './invoke.ts';
import * as keys from './keys.ts';
import * as logs from './logs.ts';
import * as metrics from './metrics.ts';
import * as metricsHistory from './metrics-history.ts';
import * as monitoring from './monitoring.ts';
import * as order from './order.ts';
import * as quotas from './quotas.ts';
import * as replicas from './replicas.ts';
import * as requests from './requests.ts';
import * as revisionDiff from './revision-diff.ts';
import * as routes from './routes.ts';
import * as runs from './runs.ts';
import * as scheduledBackups from './scheduled-backups.ts';
import * as secrets from './secrets.ts';
import * as tokens from './tokens.ts';
import * as triggers from './triggers.ts';
import * as workers from './workers.ts';

/** All records. The type makes compilation fail if a call of the proto has no record. */
const CALLS: { readonly [M in Method]: Call<M> } = {
  ...cluster,
  ...replicas,
  ...functions,
  ...order,
  ...revisionDiff,
  ...invoke,
  ...runs,
  ...routes,
  ...https,
  ...secrets,
  ...triggers,
  ...asyncCalls,
  ...callsOverview,
  ...artifacts,
  ...workers,
  ...monitoring,
  ...audit,
  ...logs,
  ...requests,
  ...metrics,
  ...metricsHistory,
  ...tokens,
  ...keys,
  ...quotas,
  ...alerts,
  ...backups,
  ...scheduledBackups,
  ...hosts,
};

/** The sections of the reference page and the tags of OpenAPI, in order. */
export const RESOURCES: Readonly<Record<string, object>> = {
  Cluster: { ...cluster, ...replicas },
  Functions: { ...functions, ...order, ...revisionDiff, ...invoke },
  Runs: runs,
  Routes: routes,
  Certificates: https,
  Secrets: secrets,
  Triggers: triggers,
  'Asynchronous calls': { ...asyncCalls, ...callsOverview },
  Artifacts: artifacts,
  Workers: workers,
  Monitoring: { ...monitoring, ...logs, ...requests },
  Audit: audit,
  Metrics: { ...metrics, ...metricsHistory },
  Tokens: tokens,
  Keys: keys,
  Quotas: quotas,
  Alerts: alerts,
  Backups: { ...backups, ...scheduledBackups },
  Hosts: hosts,
};

export const METHODS = Object.keys(CALLS) as readonly Method[];

export function callOf<M extends Method>(method: M): AnyCall<M> {
  return CALLS[method] as unknown as AnyCall<M>;
}

/**
 * Whether the call counts as changing something. It does not if it has the role `view`, a GET route, or
 * `isReadOnly`. A few such calls do write, such as `joinHost`, which checks its own credential.
 */
export function changesCluster(method: Method): boolean {
  const { role, http, isReadOnly } = callOf(method);
  return role !== 'view' && isReadOnly !== true && !http.some(({ route }) => route.startsWith('GET '));
}
