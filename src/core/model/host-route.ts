/** A host route leads requests for a host name and a path prefix to a function. (A `Route` is a revision's share of the traffic.) */

/**
 * `HOST` or `HOST/PATH`. The host is in lower-case ASCII, and `*.` stands for exactly one label. The path is normalized as in
 * core/dispatch/request-path.ts, and has no final slash.
 */
export type HostRoute =
  | string
  | { readonly route: string; readonly stripPrefix?: true; readonly async?: true; readonly http?: true };

export const patternOf = (route: HostRoute): string => (typeof route === 'string' ? route : route.route);

export interface SplitRoute {
  readonly host: string;
  /** Empty: all paths. */
  readonly path: string;
  readonly stripPrefix: boolean;
  /** Its requests are queued as asynchronous calls. */
  readonly isAsync: boolean;
  /** It is served on plain HTTP, and needs no certificate. */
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

/** The wildcard that covers a host; that of a wildcard is itself. Undefined: the host has one label. */
export function wildcardOf(host: string): string | undefined {
  const dot = host.indexOf('.');
  return dot > 0 ? `*${host.slice(dot)}` : undefined;
}
