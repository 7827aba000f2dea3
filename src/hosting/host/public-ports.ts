/**
 * The ports of a host that serve the public: on which IP versions they listen, and which of them its own
 * jails may call.
 */
import { existsSync } from 'node:fs';
import { isIPv4, isIPv6 } from 'node:net';
import { hostAndPort } from '../../lib/host-port.ts';
import type { Documents } from './agent/documents.ts';
import type { HostRecord } from './record.ts';

/** It is missing if the kernel has no IPv6. */
const IPV6_INTERFACES = '/proc/self/net/if_inet6';

interface PublicListeners {
  readonly host?: string;
  readonly httpsPort?: number;
  readonly httpPort?: number;
}

/** The key `public` of a data plane's configuration. Undefined: it has no such ports. */
export function publicListenersIn(
  dataPlane: { readonly public?: boolean | PublicListeners } = {},
): PublicListeners | undefined {
  return dataPlane.public === true ? {} : dataPlane.public || undefined;
}

/** The address on which the host listens for callers and for the command line. */
export function outwardHost({
  listenHost,
  isDualStack,
}: Pick<HostRecord, 'listenHost' | 'isDualStack'>): string {
  return isDualStack === true && listenHost === '0.0.0.0' && existsSync(IPV6_INTERFACES) ? '::' : listenHost;
}

/**
 * Ports 443 and 80 follow `caller`. The internal ports stay as they are, because a firewall may have only
 * rules for IPv4.
 */
export function listeningOutwards(documents: Documents, record: HostRecord): Documents {
  const host = outwardHost(record);
  const moved = (document: object, key: string): object => ({
    ...document,
    [key]: { ...(Reflect.get(document, key) as object), host },
  });
  const { 'control-plane': replica, 'data-plane': dataPlane = {} } = documents;
  return {
    ...documents,
    ...(replica && { 'control-plane': moved(replica, 'grpc') }),
    'data-plane': moved(dataPlane, 'caller'),
  };
}

/**
 * The worker's key `publicPorts`. A port that another program holds is not among them.
 * @param served the `host:port` of all sockets on which the data planes listen
 */
export function portsForJails(dataPlane: object, served: readonly string[]): (number | string)[] {
  const keys = publicListenersIn(dataPlane);
  const wanted = keys === undefined ? [] : [keys.httpsPort ?? 443, keys.httpPort ?? 80];
  return served.flatMap((address): (number | string)[] => {
    const { host, port } = hostAndPort(address);
    if (!wanted.includes(port)) return [];
    if (host === '::' || host === '0.0.0.0') return [port];
    // Jails have no IPv6.
    return isIPv4(host) ? [address] : isIPv6(host) ? [] : [port];
  });
}
