/**
 * An index of the host routes of all functions, which lead a host name and a path prefix to a function.
 * function-table.ts updates it, and asks it whether a deployment may have its routes.
 *
 * An API token with a prefix manages only the functions whose names begin with it. A wildcard, such as
 * `*.example.com`, covers the hosts with one more label in place of the `*`.
 *
 *   RC1  A route belongs to one function.
 *   RC2  An API token with a prefix adds no route to a host on which a function outside the prefix has one. A
 *        wildcard and the hosts that it covers count as one host, because either would take requests from the
 *        other.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { patternOf, splitRoute, wildcardOf, type HostRoute } from '../model/functions/host-route.ts';
import type { RouteRefusal } from '../model/metadata.ts';
import { prefixRuleAt, type PrefixRule } from '../model/cluster/token.ts';

/** For each host, the functions with routes there, and the number of their routes. */
class HostUsers {
  readonly #byHost = new Map<string, Map<FunctionName, number>>();

  count(host: string, name: FunctionName, change: 1 | -1): void {
    const users = this.#byHost.get(host) ?? new Map<FunctionName, number>();
    const routes = (users.get(name) ?? 0) + change;
    if (routes === 0) users.delete(name);
    else users.set(name, routes);
    if (users.size === 0) this.#byHost.delete(host);
    else this.#byHost.set(host, users);
  }

  hasOutside(host: string, isInside: (name: FunctionName) => boolean): boolean {
    for (const name of this.#byHost.get(host)?.keys() ?? []) if (!isInside(name)) return true;
    return false;
  }
}

export class RouteOwners {
  /** The rule by which a name belongs to a prefix. It depends on the cluster's version. */
  prefixRule: PrefixRule = prefixRuleAt(0);
  readonly #owners = new Map<string, FunctionName>();
  readonly #users = new HostUsers();
  /** For each wildcard, its own users and those of the hosts that it covers. */
  readonly #covered = new HostUsers();

  add(name: FunctionName, routes: readonly HostRoute[]): void {
    for (const route of routes) {
      this.#owners.set(patternOf(route), name);
      this.#count(name, route, 1);
    }
  }

  remove(name: FunctionName, routes: readonly HostRoute[]): void {
    for (const route of routes) {
      this.#owners.delete(patternOf(route));
      this.#count(name, route, -1);
    }
  }

  #count(name: FunctionName, route: HostRoute, change: 1 | -1): void {
    const { host } = splitRoute(route);
    this.#users.count(host, name, change);
    this.#covered.count(wildcardOf(host) ?? host, name, change);
  }

  /**
   * Returns why a function may not have `wanted` instead of the routes that it `has`, or undefined if it may.
   */
  refusal({ name, has, wanted, prefix }: RouteChange, maxRoutes: number): RouteRefusal | undefined {
    const openHosts = new Set<string>();
    for (const route of wanted) {
      const pattern = patternOf(route);
      const owner = this.#owners.get(pattern);
      if (owner === name) continue;
      const { host } = splitRoute(route);
      if (prefix !== '' && !openHosts.has(host) && this.isClosed(host, prefix))
        return { kind: 'host-closed', host };
      openHosts.add(host);
      if (owner !== undefined) return { kind: 'route-taken', route: pattern, owner };
    }
    return this.#owners.size - has.length + wanted.length > maxRoutes
      ? { kind: 'too-many-routes' }
      : undefined;
  }

  /**
   * Whether a function outside the prefix has a route on this host. A token with the prefix may then add none
   * (RC2).
   */
  isClosed(host: string, prefix: string): boolean {
    const wildcard = wildcardOf(host) ?? host;
    const isInside = (name: FunctionName): boolean => this.prefixRule({ prefix }, name);
    if (wildcard === host) return this.#covered.hasOutside(host, isInside);
    return this.#users.hasOutside(host, isInside) || this.#users.hasOutside(wildcard, isInside);
  }
}

interface RouteChange {
  readonly name: FunctionName;
  readonly has: readonly HostRoute[];
  readonly wanted: readonly HostRoute[];
  /** The prefix of the token that asks. */
  readonly prefix: string;
}
