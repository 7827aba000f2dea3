/**
 * The services that sandboxes reach wherever they are: the data planes' caller address, and the host's name
 * servers.
 */
import { lookup } from 'node:dns/promises';
import { isIP, isIPv4 } from 'node:net';

export const DNS_PORT = 53;

/** A service that sandboxes reach although it may be on the host. */
export interface OpenService {
  readonly protocol: 'tcp' | 'udp';
  /** Where sandboxes see it. */
  readonly address: string;
  readonly port: number;
  /** Where it is, if sandboxes see it at the gateway: ADDRESS or ADDRESS:PORT on the host's loopback. */
  readonly on?: string | undefined;
  /** Also sandboxes without egress reach it. */
  readonly isForAll: boolean;
}

export interface NameServers {
  /** Sandboxes send their queries to these addresses themselves. */
  readonly direct: readonly string[];
  /** The worker relays queries from the gateway to these. */
  readonly relayed: readonly string[];
  /** For /etc/resolv.conf in a sandbox. */
  readonly resolvConf: string;
}

/**
 * Servers on the host's loopback are relayed. Sandboxes have no IPv6, so other IPv6 servers are relayed too
 * if there is no IPv4 one.
 * @param mayBeDirect false: all servers are relayed
 * @param resolvConf the host's. Without a name server in it, one on the host itself is meant (resolv.conf(5))
 */
export function nameServersOf(resolvConf: string, gateway: string, mayBeDirect = true): NameServers {
  const lines = resolvConf.split('\n').map((line) => line.trim());
  const named = lines.flatMap((line) => /^nameserver\s+([^\s#;]+)/.exec(line)?.[1] ?? []).filter(isIP);
  const isLocal = (server: string): boolean => isLoopback(server) || ['::1', '0.0.0.0'].includes(server);
  const direct = [...new Set(named.filter((server) => mayBeDirect && isIPv4(server) && !isLocal(server)))];
  const relayed =
    named.length === 0 ? ['127.0.0.1'] : named.filter((server) => direct.length === 0 || isLocal(server));
  const seen = [...named, ...relayed].flatMap((server) =>
    relayed.includes(server) ? [gateway] : direct.includes(server) ? [server] : [],
  );
  const others = lines.filter((line) => /^(search|domain|options)\s/.test(line));
  const servers = [...new Set(seen)].map((server) => `nameserver ${server}`);
  return { direct, relayed, resolvConf: [...servers, ...others, ''].join('\n') };
}

export interface Caller {
  readonly services: readonly OpenService[];
  /** As code in a sandbox reaches it. */
  readonly url: string;
  /**
   * For /etc/hosts in a sandbox without egress, which has no name servers; empty if the URL has an address.
   */
  readonly hosts: string;
}

/** A name is looked up once. @throws if it has no IPv4 address now */
export async function callerOf(callerUrl: string, gateway: string): Promise<Caller> {
  const url = new URL(callerUrl);
  const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80));
  const addresses =
    url.hostname === '[::1]'
      ? ['127.0.0.1']
      : (await lookup(url.hostname, { all: true, family: 4 })).map(({ address }) => address);
  const service = { protocol: 'tcp', port, isForAll: true } as const;
  const onLoopback = addresses.find(isLoopback);
  if (onLoopback === undefined)
    return {
      url: callerUrl,
      hosts: isIPv4(url.hostname) ? '' : `${addresses[0]} ${url.hostname}\n`,
      services: addresses.map((address) => ({ ...service, address })),
    };
  url.hostname = gateway;
  return {
    url: callerUrl.endsWith('/') ? url.href : url.href.replace(/\/$/, ''),
    hosts: '',
    services: [{ ...service, address: gateway, on: onLoopback }],
  };
}

function isLoopback(address: string): boolean {
  return address.startsWith('127.');
}
