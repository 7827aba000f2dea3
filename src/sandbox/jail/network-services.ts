/** The services that sandboxes reach wherever they are: the data planes' caller address, and the host's name servers. */
import { lookup } from 'node:dns/promises';
import { isIPv4 } from 'node:net';
import { GATEWAY } from './network-addresses.ts';
import type { OpenService } from './network-rules.ts';

export interface NameServers {
  readonly services: readonly OpenService[];
  /** For /etc/resolv.conf in a sandbox. */
  readonly resolvConf: string;
}

/**
 * @param resolvConf the host's, resolv.conf(5). Without a name server in it, one on the host itself is meant. Sandboxes have no IPv6. They
 *   see a name server on the host's loopback at the gateway, where there is room for one.
 */
export function nameServersOf(resolvConf: string): NameServers {
  const lines = resolvConf.split('\n').map((line) => line.trim());
  const named = lines.flatMap((line) => /^nameserver\s+(\S+)/.exec(line)?.[1] ?? []).filter(isIPv4);
  const servers = named.length === 0 ? ['127.0.0.1'] : named;
  const onLoopback = servers.find(isLoopback);
  const seen = [...new Set(servers.map((server) => (isLoopback(server) ? GATEWAY : server)))];
  const others = lines.filter((line) => /^(search|domain|options)\s/.test(line));
  return {
    resolvConf: [...seen.map((server) => `nameserver ${server}`), ...others, ''].join('\n'),
    services: seen.flatMap((address) =>
      (['udp', 'tcp'] as const).map((protocol) => ({
        protocol,
        address,
        port: 53,
        on: address === GATEWAY ? onLoopback : undefined,
        isForAll: false,
      })),
    ),
  };
}

export interface Caller {
  readonly services: readonly OpenService[];
  /** As code in a sandbox reaches it. */
  readonly url: string;
  /** For /etc/hosts in a sandbox without egress, which has no name servers; empty if the URL has an address. */
  readonly hosts: string;
}

/** A name is looked up once. @throws if it has no IPv4 address now */
export async function callerOf(callerUrl: string): Promise<Caller> {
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
  url.hostname = GATEWAY;
  return {
    url: callerUrl.endsWith('/') ? url.href : url.href.replace(/\/$/, ''),
    hosts: '',
    services: [{ ...service, address: GATEWAY, on: onLoopback }],
  };
}

function isLoopback(address: string): boolean {
  return address.startsWith('127.');
}
