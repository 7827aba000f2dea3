/**
 * The rules of the host's packet filter for sandboxes (nft(8)).
 *
 *   NR1  what a sandbox sends is judged before any other program's rules can translate its destination: it reaches the open services and, if
 *        it has egress, the outside; no address of the host, no metadata service of a cloud, no other sandbox;
 *   NR2  only this host, and under `host` other hosts at the sandbox's port, can open a connection to a sandbox;
 *   NR3  a connection to a sandbox that has ended is refused at once.
 */
import { isIPv4 } from 'node:net';
import type { PortRange } from '../process/ports.ts';
import { addressOf, GATEWAY, INTERFACE, SANDBOXES } from './network-addresses.ts';
import { routerRules } from './network-forwarding.ts';

/** Link-local addresses, and those that Azure and Alibaba Cloud have instead. */
const METADATA = ['169.254.0.0/16', '168.63.129.16', '100.100.100.200'];
/**
 * The first packet of a sandbox's connection has it, so that workers of other hosts know it from a data plane's. RFC 2474 leaves this value to
 * local use.
 */
const MARK = '0x03';

/** A service that sandboxes reach although it may be on the host. */
export interface OpenService {
  readonly protocol: 'tcp' | 'udp';
  /** Where sandboxes see it. */
  readonly address: string;
  readonly port: number;
  /** Where it is, if sandboxes see it at {@link GATEWAY}: an address of the host's loopback. */
  readonly on?: string | undefined;
  /** Also sandboxes without egress reach it. */
  readonly isForAll: boolean;
}

export interface RulesOptions {
  readonly table: string;
  /** Groups of interfaces: sandboxes with egress, and those without. */
  readonly open: number;
  readonly shut: number;
  readonly services: readonly OpenService[];
  readonly ports: PortRange;
  /** Interfaces of the host that forward for sandboxes only. */
  readonly uplinks: readonly string[];
  /** Data planes of other hosts connect to the sandboxes' ports at this host: at this address, or at any for 0.0.0.0. */
  readonly listenHost: string | undefined;
}

/**
 * The worker's table. An `owner` keeps it when others flush all rules, and it ends with that process. A program that listens on 127.0.0.1
 * alone is reached too: the last step on the way in writes that destination, and the first on the way out writes the sandbox's source back.
 * Connection tracking sees neither. Interfaces of other programs are usually in group 0, and the first rule of a chain lets their packets pass.
 */
export function rulesOf(options: RulesOptions): string {
  const { table, open, shut, services, ports, uplinks } = options;
  const mine = `{ ${open}, ${shut} }`;
  const all = Array.from({ length: ports.to - ports.from + 1 }, (_, i) => ports.from + i);
  const arrivals = arrivalsOf(options);
  return `table inet ${table} {
  flags owner
  map address_by_interface {
    type ifname : ipv4_addr
    elements = { ${all.map((port) => `"${INTERFACE}${port}" : ${addressOf(port)}`).join(', ')} }
  }
  map address_by_port {
    type inet_service : ipv4_addr
    ${arrivals === '' ? '' : `elements = { ${all.map((port) => `${port} : ${addressOf(port)}`).join(', ')} }`}
  }
  set for_all { type ipv4_addr . inet_proto . inet_service; ${elementsOf(services.filter(({ isForAll }) => isForAll))} }
  set for_open { type ipv4_addr . inet_proto . inet_service; ${elementsOf(services)} }

  chain leave_loopback {
    type filter hook prerouting priority raw
    iifgroup 0 accept
    iifgroup ${mine} ip saddr 127.0.0.0/8 ip saddr set iifname map @address_by_interface
  }
  chain judge {
    type filter hook prerouting priority mangle
    iifgroup 0 accept
    iifgroup != ${mine} accept
    meta nfproto != ipv4 drop
    fib saddr . iif oif missing drop
    ct state established,related accept
    ip daddr . meta l4proto . th dport @for_all accept
    iifgroup ${shut} reject
    ip daddr . meta l4proto . th dport @for_open accept
    fib daddr type != unicast reject
    ip daddr { 0.0.0.0/8, 127.0.0.0/8, ${SANDBOXES}, ${METADATA.join(', ')} } reject
  }
  chain translate {
    type nat hook prerouting priority dstnat
    iifgroup ${mine} jump to_loopback
    ${arrivals === '' ? '' : `iifname != "${INTERFACE}*" ip dscp != ${MARK} ${arrivals}`}
  }
  chain to_loopback {
    ${services.map(translationOf).join('\n    ')}
  }
  chain translate_own {
    type nat hook output priority -100
    ${arrivals}
  }
  chain to_host {
    type filter hook input priority filter
    iifgroup 0 accept
    iifgroup != ${mine} accept
    ct state established,related accept
    ${services.map(admissionOf).join('\n    ')}
    reject
  }
  chain to_sandbox {
    type filter hook forward priority filter
    iifgroup ${mine} tcp flags syn tcp option maxseg size set rt mtu ip dscp set ${MARK}
    oifname != "${INTERFACE}*" ip daddr ${SANDBOXES} reject with tcp reset
    oifgroup != ${mine} accept
    ct state established,related accept
    ct status dnat accept
    reject
  }
  chain to_ended {
    type filter hook output priority filter
    oif lo accept
    ip daddr ${SANDBOXES} oifname != "${INTERFACE}*" reject with tcp reset
  }
  chain enter_loopback {
    type filter hook postrouting priority mangle
    oifgroup 0 accept
    oifgroup ${mine} meta l4proto tcp ct direction original ip daddr set 127.0.0.1
  }
  chain hide {
    type nat hook postrouting priority srcnat
    oifname != "${INTERFACE}*" ip saddr ${SANDBOXES} ip saddr != ${GATEWAY} masquerade
    oifgroup ${mine} ip saddr 127.0.0.0/8 snat ip to ${GATEWAY}
  }
  ${routerRules(uplinks)}
}
`;
}

/** Where a data plane's connection comes in, and to which sandbox it goes. */
function arrivalsOf({ listenHost }: RulesOptions): string {
  if (listenHost === undefined) return '';
  const isOne = isIPv4(listenHost) && listenHost !== '0.0.0.0';
  return `${isOne ? `ip daddr ${listenHost}` : 'fib daddr type local'} dnat ip to tcp dport map @address_by_port`;
}

function elementsOf(services: readonly OpenService[]): string {
  if (services.length === 0) return '';
  return `elements = { ${services.map(({ address, protocol, port }) => `${address} . ${protocol} . ${port}`).join(', ')} }`;
}

function translationOf({ address, protocol, port, on }: OpenService): string {
  return on === undefined ? '' : `ip daddr ${address} ${protocol} dport ${port} dnat ip to ${on}`;
}

/** After its translation a service is known by where the sandbox sent the packet to. */
function admissionOf({ address, protocol, port }: OpenService): string {
  return `meta l4proto ${protocol} ct original ip daddr ${address} ct original proto-dst ${port} accept`;
}
