/** The host routes of `baton dev`. */

/**
 * Names below `localhost` lead to this machine (RFC 6761, section 6.3), so a browser reaches a route without
 * a DNS entry.
 */
export const ROUTE_ALIAS_SUFFIX = '.localhost';

/** The URL of a route, with a host that leads to this machine. */
export function localRouteUrl(url: string): string {
  return url.replace(/(?<=\/\/)[^:/]+/, (host) =>
    host.endsWith(ROUTE_ALIAS_SUFFIX) ? host : `${host}${ROUTE_ALIAS_SUFFIX}`,
  );
}
