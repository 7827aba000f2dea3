/**
 * Chooses the URL that the API reports for a site or a program. Their links and redirects begin at `/`, so
 * they do not work under `/function/NAME`. The choice is one of the function's routes, or else its host URL,
 * `NAME.DOMAIN`, and the path only as a last resort.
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
  const isHandler = runtime === 'javascript' && !entry.startsWith(`${ADAPTER_DIRECTORY}/`);
  const [plane] = callablePlanes(dataPlanes);
  if (settings?.access === 'internal' || plane === undefined) return {};
  const base = baseUrlOf(plane);
  const hostUrl = hostUrlOf(name, plane, table, dataPlanes);
  // On loopback, a client derives a handler's URL by host name itself, and assumes the default domain.
  const needsHostUrl = LOOPBACK.test(base) && (plane.domain || DEFAULT_DOMAIN) !== DEFAULT_DOMAIN;
  if (isHandler) return needsHostUrl && hostUrl !== undefined ? { hostUrl } : {};
  // No DNS name leads to a cluster that only listens on loopback.
  const isLocal = LOOPBACK.test(base) && !Object.values(plane.info?.publicPorts ?? {}).some(Boolean);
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
  // Unlike a route's host, this one never gets an ordered certificate, so only a present one counts.
  const hasCertificate = table.certificates.find(host, 0) !== undefined;
  return hasCertificate ? urlOfRoute(host, table, dataPlanes) : routeUrl(host, base);
}
