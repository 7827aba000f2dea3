/**
 * Finds the address that a request calls, for reception.ts. An address names a function or one of its
 * revisions (core/model/functions/address.ts). A request gives it in one of three ways: by a host route (a
 * host and path prefix in a function's settings), by the path `/function/<address>[/path]`, or by a `Host` of
 * `<address>` or `<address>.<domain>`.
 */
import type { HostMatch } from '../../core/dispatch/host-route-table.ts';
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import { splitAddress } from '../../core/model/functions/address.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { splitRoute } from '../../core/model/functions/host-route.ts';
import { type FunctionName, functionName, isLabel } from '../../lib/ids.ts';
import { statusRequestOf, type StatusRequest } from '../calls/statuses.ts';
import type { DataPlaneConfig } from '../config.ts';

export type Route =
  | HostMatch
  | {
      readonly kind: 'function' | 'async-function';
      readonly address: FunctionName;
      readonly target: string;
      readonly prefix?: undefined;
      readonly isAsync?: undefined;
    }
  /** A request to the `Location` of an asynchronous call. */
  | StatusRequest
  /** A path of the data plane's own: `/healthz`, `/readyz`, `/metrics`. */
  | { readonly kind: 'own'; readonly path: OwnPath }
  /** No function can have this name. */
  | { readonly kind: 'unknown-function'; readonly name: string };

export type OwnPath = '/healthz' | '/readyz' | '/metrics';

const OWN_PATHS: ReadonlySet<string> = new Set<OwnPath>(['/healthz', '/readyz', '/metrics']);
const FUNCTION = '/function/';
const ASYNC = '/async-function/';

export interface RoutingTable {
  /** The data plane's domain, with a leading dot. */
  readonly suffix: string;
  isKnown(address: FunctionName): boolean;
  /** Matches the request against the host's routes. Returns undefined if the host has none. */
  match(host: string, target: string): HostMatch | undefined;
}

/**
 * Returns where a request leads. A `Host` under the domain always names a function. A `Host` of one label may
 * also be this machine's name, so it names a function only if that is known, or if the path has no other
 * meaning. On any other host that has routes, these alone decide. The path of an asynchronous call's status
 * takes precedence on every host.
 * @param isHidden whether the caller must not learn that this known function exists
 */
export function route(
  given: string,
  target: string,
  table: RoutingTable,
  isHidden?: (address: FunctionName) => boolean,
): Route {
  const call = statusRequestOf(target);
  if (call !== undefined) return call;
  // `hello.example.` is the fully qualified form of `hello.example`.
  const host = given.endsWith('.') ? given.slice(0, -1) : given;
  const { suffix } = table;
  if (host.endsWith(suffix)) {
    const name = host.slice(0, -suffix.length);
    return isLabel(name)
      ? { kind: 'function', address: functionName(name), target: slashed(target) }
      : { kind: 'unknown-function', name };
  }
  const routed = table.match(host, slashed(target));
  if (routed !== undefined) return routed;
  const label = isLabel(host) && host !== 'localhost' ? functionName(host) : undefined;
  if (label !== undefined && table.isKnown(label) && isHidden?.(label) !== true)
    return { kind: 'function', address: label, target: slashed(target) };
  if (target.startsWith(FUNCTION)) return byPath('function', target.slice(FUNCTION.length));
  if (target.startsWith(ASYNC)) return byPath('async-function', target.slice(ASYNC.length));
  const path = ownPathOf(target);
  if (path !== undefined) return { kind: 'own', path };
  if (label !== undefined) return { kind: 'function', address: label, target: slashed(target) };
  return { kind: 'no-route' };
}

/**
 * Whether the function can be called on this host. The result of an asynchronous call has the function's own
 * headers and content, so it is served only on such a host.
 */
export function leadsTo({ name, settings }: RoutedFunction, host: string, table: RoutingTable): boolean {
  const paths = (settings?.routes ?? []).map((one) => splitRoute(one).path);
  return [`${FUNCTION}${name}`, ...paths].some((path) => {
    const address = functionAt(host, path, table);
    return address !== undefined && (address === name || splitAddress(address)?.name === name);
  });
}

/**
 * Returns the address that a path of this host calls, if any. A call by `/async-function/` does not count.
 */
export function functionAt(host: string, path: string, table: RoutingTable): FunctionName | undefined {
  const found = route(host, path, table);
  return found.kind === 'function' ? found.address : undefined;
}

export function ownPathOf(target: string): OwnPath | undefined {
  const path = target.split('?', 1)[0] ?? '';
  return OWN_PATHS.has(path) ? (path as OwnPath) : undefined;
}

/** Whether a route can name this host: it has several labels, and is not an IP address. */
export const isRoutable = (host: string): boolean => /^[^[.]+\.(?![\d.]*$)/.test(host);

/**
 * Returns the routing table of a data plane. Host routes are ignored on the data plane's own host names,
 * because all functions must stay callable by path there.
 */
export function routingTable(config: DataPlaneConfig, specs: SpecReplica): RoutingTable {
  const { domain, routeAliasSuffix } = config;
  const ownHost = (config.advertiseHost ?? config.caller.host).toLowerCase();
  const advertisedHost = config.advertiseUrl && new URL(config.advertiseUrl).hostname;
  const { hostRoutes } = specs;
  return {
    suffix: `.${domain}`,
    isKnown: (address) => specs.isKnown(address),
    match(host, target) {
      if (hostRoutes.isEmpty || host === ownHost || host === advertisedHost) return undefined;
      const found = hostRoutes.match(host, target);
      if (found !== undefined || routeAliasSuffix === undefined || !host.endsWith(routeAliasSuffix))
        return found;
      return hostRoutes.match(host.slice(0, -routeAliasSuffix.length), target);
    },
  };
}

function byPath(kind: 'function' | 'async-function', rest: string): Route {
  const end = rest.search(/[/?]/);
  const name = end === -1 ? rest : rest.slice(0, end);
  if (!isLabel(name)) return { kind: 'unknown-function', name };
  return {
    kind,
    address: functionName(name),
    target: slashed(end === -1 ? '' : rest.slice(end)),
  };
}

/**
 * Returns the target in origin form for the sandbox: a path that begins with "/", and the unchanged query.
 */
function slashed(target: string): string {
  if (target.startsWith('/')) return target;
  return target === '*' ? '/' : `/${target}`;
}
