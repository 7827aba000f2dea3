/**
 * A data plane's index of host routes, which lead a host name and a path prefix to a function
 * (host-route.ts). spec-replica.ts updates it, and data-plane/reception/routing.ts matches requests against
 * it. A `Binding` is the entry of one function for one route.
 *
 * A host's wildcard is its name with `*` for the first label, as in `*.example.com`. A lenient reading of a
 * path is that of a server which, for example, decodes `%2F` or merges slashes. A batch is a broadcast of
 * changes to functions.
 *
 *   HR1  A route of the exact host goes before a route of its wildcard. Then the longest prefix of whole
 *        segments wins.
 *   HR2  A request is rejected if a lenient reading of its path (request-path.ts) would match another route.
 *   HR3  Two functions may have the same route for a moment, because the leader's reply about one can arrive
 *        before the batch in which the other gave the route up. The later record wins.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { RoutedFunction } from '../model/function.ts';
import { splitRoute, wildcardOf } from '../model/functions/host-route.ts';
import { isPlainPath, lenientReadings, normalizePath, pathAsSent, withOneSlash } from './request-path.ts';

export type HostMatch =
  /**
   * A route matches. `target` is the path and query for the function, and `prefix` is the part that was
   * stripped. `isAsync` and `isHttp` are the route's flags (host-route.ts).
   */
  | {
      readonly kind: 'function';
      readonly address: FunctionName;
      readonly target: string;
      readonly prefix: string;
      readonly isAsync?: true | undefined;
      readonly isHttp?: true | undefined;
    }
  /** The host has routes, but none for this path. */
  | { readonly kind: 'no-route' }
  /** Servers could read the path in ways that lead to different routes (HR2), or it is malformed. */
  | { readonly kind: 'ambiguous-path' };

interface Binding {
  readonly fn: RoutedFunction;
  readonly path: string;
  readonly stripPrefix: boolean;
  readonly isAsync: boolean;
  readonly isHttp: boolean;
  /** The entry of an earlier record for the same route (HR3). */
  readonly earlier: Binding | undefined;
}

/**
 * The routes of one host, by path. A host with one path has no map, because the garbage collector must trace
 * every object of 100,000 routes.
 */
type HostBindings = Binding | Map<string, Binding>;

export class HostRouteTable {
  /** The routes of each host name or wildcard. */
  readonly #hosts = new Map<string, HostBindings>();

  get isEmpty(): boolean {
    return this.#hosts.size === 0;
  }

  add(fn: RoutedFunction): void {
    for (const route of fn.settings?.routes ?? []) {
      const { host, path, stripPrefix, isAsync, isHttp } = splitRoute(route);
      this.#change(host, path, (first) =>
        withBinding(first, { fn, path, stripPrefix, isAsync, isHttp, earlier: undefined }),
      );
    }
  }

  /** Removes a function's routes. `fn` must be the same record that was added. */
  remove(fn: RoutedFunction): void {
    for (const route of fn.settings?.routes ?? []) {
      const { host, path } = splitRoute(route);
      this.#change(host, path, (first) => withoutBindingOf(first, fn));
    }
  }

  #change(host: string, path: string, change: (first: Binding | undefined) => Binding | undefined): void {
    const known = this.#hosts.get(host);
    const paths = known instanceof Map ? known : new Map<string, Binding>(known && [[known.path, known]]);
    const first = change(paths.get(path));
    if (first === undefined) paths.delete(path);
    else paths.set(path, first);
    const [any] = paths.values();
    if (any === undefined) this.#hosts.delete(host);
    else this.#hosts.set(host, paths.size === 1 ? any : paths);
  }

  /**
   * Finds the function for a request, or returns undefined if neither the host nor its wildcard has routes.
   * @param host the host name in lower case, without port and final dot
   * @param target the path, which begins with a slash, and the query
   */
  match(host: string, target: string): HostMatch | undefined {
    const exact = this.#hosts.get(host);
    if (exact === undefined && this.#ofWildcard(host) === undefined) return undefined;
    const mark = target.indexOf('?');
    const given = mark === -1 ? target : target.slice(0, mark);
    const isPlain = isPlainPath(given);
    const path = isPlain ? given : normalizePath(given);
    if (path === undefined) return { kind: 'ambiguous-path' };
    const binding = this.#find(exact, host, path);
    // Reject a path that a lenient server would read as that of another route (HR2).
    if (
      !isPlain &&
      lenientReadings(path)?.every((reading) => this.#find(exact, host, reading) === binding) !== true
    )
      return { kind: 'ambiguous-path' };
    if (binding === undefined) return { kind: 'no-route' };
    const prefix = binding.stripPrefix ? binding.path : '';
    const sent = isPlain ? given : pathAsSent(given, binding.path);
    const rest = prefix === '' ? sent : withOneSlash(sent.slice(prefix.length));
    return {
      kind: 'function',
      address: binding.fn.name,
      target: mark === -1 ? rest : rest + target.slice(mark),
      prefix,
      isAsync: binding.isAsync || undefined,
      isHttp: binding.isHttp || undefined,
    };
  }

  /**
   * Finds the route with the longest prefix. Routes of the exact host go before those of its wildcard (HR1).
   */
  #find(exact: HostBindings | undefined, host: string, path: string): Binding | undefined {
    return longest(exact, path) ?? longest(this.#ofWildcard(host), path);
  }

  #ofWildcard(host: string): HostBindings | undefined {
    const wildcard = wildcardOf(host);
    return wildcard === undefined ? undefined : this.#hosts.get(wildcard);
  }
}

/** Returns the route with the longest prefix of the path, in whole segments. */
function longest(bindings: HostBindings | undefined, path: string): Binding | undefined {
  if (bindings === undefined) return undefined;
  if (!(bindings instanceof Map)) {
    const { length } = bindings.path;
    return path.startsWith(bindings.path) && (path.length === length || path[length] === '/')
      ? bindings
      : undefined;
  }
  let end = path.length <= limits.routePathChars ? path.length : path.lastIndexOf('/', limits.routePathChars);
  for (; end > 0; end = path.lastIndexOf('/', end - 1)) {
    const binding = bindings.get(path.slice(0, end));
    if (binding !== undefined) return binding;
  }
  return bindings.get('');
}

/**
 * Adds an entry to the chain of entries for one route, in which the function that changed last comes first
 * (HR3).
 */
function withBinding(first: Binding | undefined, added: Binding): Binding {
  if (first === undefined) return added;
  return added.fn.specIndex >= first.fn.specIndex
    ? { ...added, earlier: first }
    : { ...first, earlier: withBinding(first.earlier, added) };
}

function withoutBindingOf(first: Binding | undefined, fn: RoutedFunction): Binding | undefined {
  if (first === undefined) return undefined;
  return first.fn === fn ? first.earlier : { ...first, earlier: withoutBindingOf(first.earlier, fn) };
}
