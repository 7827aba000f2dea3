/**
 * A host route leads requests for a host name and a path prefix to a function. It is an entry of the
 * function's setting `routes`, which the API checks and data planes index (host-route-table.ts). It is
 * unrelated to a `Route`, which is a revision's share of the traffic.
 */

/**
 * A route's pattern is `HOST` or `HOST/PATH`. The host is in lower-case ASCII, and `*.` stands for exactly
 * one label. The path is normalized as in request-path.ts, and has no final slash.
 */
export type HostRoute =
  | string
  | { readonly route: string; readonly stripPrefix?: true; readonly async?: true; readonly http?: true };

export const patternOf = (route: HostRoute): string => (typeof route === 'string' ? route : route.route);

export interface SplitRoute {
  readonly host: string;
  /** The path prefix. An empty one matches all paths. */
  readonly path: string;
  /** Whether the path prefix is removed before the request reaches the function. */
  readonly stripPrefix: boolean;
  /** Whether the route's requests are queued as asynchronous calls. */
  readonly isAsync: boolean;
  /** Whether the route is served on plain HTTP, and needs no certificate. */
  readonly isHttp: boolean;
}

export function splitRoute(route: HostRoute): SplitRoute {
  const pattern = patternOf(route);
  const slash = pattern.indexOf('/');
  const end = slash === -1 ? pattern.length : slash;
  const {
    stripPrefix = false,
    async: isAsync = false,
    http: isHttp = false,
  } = typeof route === 'string' ? {} : route;
  return { host: pattern.slice(0, end), path: pattern.slice(end), stripPrefix, isAsync, isHttp };
}

/**
 * Returns the wildcard that covers a host, such as `*.example.com` for `a.example.com`. A wildcard is
 * returned as it is, and a host with one label gives undefined.
 */
export function wildcardOf(host: string): string | undefined {
  const dot = host.indexOf('.');
  return dot > 0 ? `*${host.slice(dot)}` : undefined;
}
