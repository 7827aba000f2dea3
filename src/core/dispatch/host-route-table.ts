/**
 * A data plane's index of the host routes of its functions.
 *
 *   HR1  a route of the exact host goes before a route of its wildcard; then the longest prefix of whole segments wins;
 *   HR2  a request is rejected if a lenient reading of its path (request-path.ts) would match another route;
 *   HR3  a lookup can bring a function's claim before the batch in which another one gave the route up. The later record wins.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { RoutedFunction } from '../model/function.ts';
import { patternOf, splitRoute, wildcardOf } from '../model/host-route.ts';
import { isPlainPath, lenientReadings, normalizePath, withOneSlash } from './request-path.ts';

export type HostMatch =
  /** `target`: path and query for the function. `prefix`: the part that was stripped. */
  | {
      readonly kind: 'function';
      readonly address: FunctionName;
      readonly target: string;
      readonly prefix: string;
    }
  /** The host has routes, but none for this path. */
  | { readonly kind: 'no-route' }
  | { readonly kind: 'ambiguous-path' };

interface Claim {
  readonly fn: RoutedFunction;
  /** The path to strip; empty: none. */
  readonly prefix: string;
}

export class HostRouteTable {
  /** By host and path; the latest record first (HR3). */
  readonly #claims = new Map<string, readonly Claim[]>();
  /** The number of claims, by host or wildcard. */
  readonly #hosts = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#hosts.size === 0;
  }

  add(fn: RoutedFunction): void {
    for (const route of fn.settings?.routes ?? []) {
      const { host, path, stripPrefix } = splitRoute(route);
      const pattern = patternOf(route);
      const claims = [{ fn, prefix: stripPrefix ? path : '' }, ...(this.#claims.get(pattern) ?? [])];
      this.#claims.set(
        pattern,
        claims.toSorted((a, b) => b.fn.specIndex - a.fn.specIndex),
      );
      this.#hosts.set(host, (this.#hosts.get(host) ?? 0) + 1);
    }
  }

  /** @param fn a record that was added */
  remove(fn: RoutedFunction): void {
    for (const route of fn.settings?.routes ?? []) {
      const { host } = splitRoute(route);
      const pattern = patternOf(route);
      const others = (this.#claims.get(pattern) ?? []).filter((claim) => claim.fn !== fn);
      if (others.length === 0) this.#claims.delete(pattern);
      else this.#claims.set(pattern, others);
      const left = (this.#hosts.get(host) ?? 0) - 1;
      if (left > 0) this.#hosts.set(host, left);
      else this.#hosts.delete(host);
    }
  }

  /**
   * @param host in lower case, without port and final dot
   * @param target path and query; the path begins with a slash
   * @returns undefined: the host has no routes
   */
  match(host: string, target: string): HostMatch | undefined {
    if (this.isEmpty || !(this.#hosts.has(host) || this.#hosts.has(wildcardOf(host) ?? ''))) return undefined;
    const mark = target.indexOf('?');
    const given = mark === -1 ? target : target.slice(0, mark);
    const isPlain = isPlainPath(given);
    const path = isPlain ? given : normalizePath(given);
    if (path === undefined) return { kind: 'ambiguous-path' };
    const claim = this.#find(host, path);
    // HR2
    if (!isPlain && lenientReadings(path)?.every((reading) => this.#find(host, reading) === claim) !== true)
      return { kind: 'ambiguous-path' };
    if (claim === undefined) return { kind: 'no-route' };
    const { fn, prefix } = claim;
    const rest = prefix === '' ? path : withOneSlash(path.slice(prefix.length));
    return {
      kind: 'function',
      address: fn.name,
      target: mark === -1 ? rest : rest + target.slice(mark),
      prefix,
    };
  }

  /** HR1 */
  #find(host: string, path: string): Claim | undefined {
    return this.#longest(host, path) ?? this.#longest(wildcardOf(host) ?? '', path);
  }

  #longest(host: string, path: string): Claim | undefined {
    if (!this.#hosts.has(host)) return undefined;
    let end =
      path.length <= limits.routePathChars ? path.length : path.lastIndexOf('/', limits.routePathChars);
    for (; end > 0; end = path.lastIndexOf('/', end - 1)) {
      const claims = this.#claims.get(host + path.slice(0, end));
      if (claims !== undefined) return claims[0];
    }
    return this.#claims.get(host)?.[0];
  }
}
