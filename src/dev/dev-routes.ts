/** The host routes of `baton dev`. */
import type { ApiClient } from '../api/client/client.ts';
import { inRouteOrder } from '../api/client/route-order.ts';
import type { Described } from '../cli/deploy/project/functions-file.ts';

/** Names below `localhost` lead to this machine (RFC 6761, section 6.3), so a browser reaches a route without a DNS entry. */
export const ROUTE_ALIAS_SUFFIX = '.localhost';

/** The URL of a route, with a host that leads to this machine. */
export function localRouteUrl(url: string): string {
  return url.replace(/(?<=\/\/)[^:/]+/, (host) =>
    host.endsWith(ROUTE_ALIAS_SUFFIX) ? host : `${host}${ROUTE_ALIAS_SUFFIX}`,
  );
}

/** Deletes the functions that have routes and have left the project, as after a change of name. @returns the others, in order of deployment */
export async function releaseRoutes<Fn extends Described>(
  client: ApiClient,
  functions: readonly Fn[],
  onDeleted: (name: string) => void,
): Promise<readonly Fn[]> {
  const names = new Set(functions.map(({ document }) => document.name));
  const { rows } = await client.call('listRoutes', {});
  for (const name of new Set(rows.map((row) => row.function))) {
    if (names.has(name)) continue;
    await client.deleteFunction(name);
    onDeleted(name);
  }
  return inRouteOrder(client, functions);
}
