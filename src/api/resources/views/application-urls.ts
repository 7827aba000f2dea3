/**
 * Chooses the URL that the API reports for a site or a program. Their links and redirects begin at `/`, so
 * they do not work under the path `/function/NAME`. The first choice is one of the function's routes, the
 * host names that the user gave it. The second is its host URL, `NAME.DOMAIN`, and the path is the last
 * resort.
 */
import type { DataPlaneRow } from '../../../core/leader/types.ts';
import type { ReadonlyTables } from '../../../core/metadata/tables.ts';
import type { RoutedFunction, SandboxSpec } from '../../../core/model/function.ts';
import { splitRoute, type HostRoute } from '../../../core/model/functions/host-route.ts';
import { ADAPTER_DIRECTORY } from '../../../lib/formats.ts';
import { DEFAULT_DOMAIN } from '../../../lib/host-port.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import { baseUrlOf, callablePlanes, routeUrl, urlsOf } from './function-views.ts';
import { urlOfRoute } from './https-views.ts';

const LOOPBACK = /^https?:\/\/(?:127\.\d+\.\d+\.\d+|localhost|\[::1\])(?::|$)/;

/** Names below `localhost` lead to the caller's own machine (RFC 6761, section 6.3). */
const isLocalName = (host: string): boolean => `.${host}`.endsWith('.localhost');

/**
 * Returns the URLs for a function's message. There are none for an internal function, or while no data plane
 * is live. A plain handler gets no `applicationUrl`.
 */
export function applicationUrls(
  { name, settings }: Pick<RoutedFunction, 'name' | 'settings'>,
  { runtime, entry }: Pick<SandboxSpec, 'runtime' | 'entry'>,
  table: ReadonlyTables['https'],
  dataPlanes: readonly DataPlaneRow[],
): Pick<api.FunctionMessage, 'applicationUrl' | 'hostUrl'> {
  // A plain handler is the user's own JavaScript module, as opposed to one of baton's adapters, such as for a
  // site.
  const isHandler = runtime === 'javascript' && !entry.startsWith(`${ADAPTER_DIRECTORY}/`);
  const [plane] = callablePlanes(dataPlanes);
  if (settings?.access === 'internal' || plane === undefined) return {};
  const base = baseUrlOf(plane);
  const hostUrl = hostUrlOf(name, plane, table, dataPlanes);
  // On loopback, a client derives a handler's host URL itself, and assumes the default domain. So it needs
  // one from here only for another domain.
  const needsHostUrl = LOOPBACK.test(base) && (plane.domain || DEFAULT_DOMAIN) !== DEFAULT_DOMAIN;
  if (isHandler) return needsHostUrl && hostUrl !== undefined ? { hostUrl } : {};
  // No DNS name leads to a cluster that only listens on loopback.
  const isLocal = LOOPBACK.test(base) && !Object.values(plane.info?.publicPorts ?? {}).some(Boolean);
  // A route is usable if a browser can open it and get the application with its own paths.
  const routes = (settings?.routes ?? []).filter((route) => {
    const { host, stripPrefix, path, isAsync } = splitRoute(route);
    return !isAsync && !host.startsWith('*') && !(stripPrefix && path) && (!isLocal || isLocalName(host));
  });
  const route: HostRoute | undefined = routes.find((one) => splitRoute(one).path === '') ?? routes[0];
  const named = route === undefined ? hostUrl : urlOfRoute(route, table, dataPlanes);
  // With the final slash, at least relative links work.
  const applicationUrl = named ?? `${urlsOf(name, [base]).join()}/`;
  return { applicationUrl, ...(hostUrl !== undefined && { hostUrl }) };
}

function hostUrlOf(
  name: string,
  plane: DataPlaneRow,
  table: ReadonlyTables['https'],
  dataPlanes: readonly DataPlaneRow[],
): string | undefined {
  const base = baseUrlOf(plane);
  const host = `${name}.${plane.domain || DEFAULT_DOMAIN}`;
  if (isLocalName(host)) return LOOPBACK.test(base) ? routeUrl(host, base) : undefined;
  // The cluster requests certificates for the hosts of routes, but never for this one. So only an existing
  // certificate counts.
  const hasCertificate = table.certificates.find(host, 0) !== undefined;
  return hasCertificate ? urlOfRoute(host, table, dataPlanes) : routeUrl(host, base);
}
