/**
 * The rules of the host's packet filter for sandboxes (nft(8)).
 *
 *   NR1  a sandbox's packets are judged before any other program's rules can translate their destination.
 *        They reach the open services, the open host ports and, with egress, the outside and the host's
 *        public ports; nothing else at an address of the host, no metadata service of a cloud, no other
 *        sandbox, and no container or virtual machine of the host outside `hostNetworks`;
 *   NR2  only this host, and under `host` other hosts at the sandbox's port, can open a connection to a
 *        sandbox;
 *   NR3  a connection to a sandbox that has ended is refused at once. Other addresses of the range may belong
 *        to another program.
 */
import { isIPv4 } from 'node:net';
import { opensAnyPort, type HostPorts, type PublicPort } from '../../../lib/host-ports.ts';
import { limits } from '../../../lib/limits.ts';
import type { PortRange } from '../../process/ports.ts';
import { INTERFACE, type Addresses } from './addresses.ts';
import { routerRules } from './forwarding.ts';
import { RELAY_HOST } from './relay.ts';
import { DNS_PORT, type OpenService } from './services.ts';
import { portElements } from './port-ranges.ts';

/** Link-local addresses, and those that Azure and Alibaba Cloud have instead. */
const METADATA = ['169.254.0.0/16', '168.63.129.16', '100.100.100.200'];
/**
 * The first packet of a sandbox's connection has it, so that workers of other hosts know it from a data
 * plane's. RFC 2474 leaves this value to local use.
 */
const MARK = '0x03';
/** For the hint in the function's log. It is a rule of its own, because it fails when the set is full. */
const RECORD = 'tcp flags syn update @refused { ip saddr . ip daddr . tcp dport }';
/**
 * In the kernel, so that one sandbox's queries fill neither the socket of the DNS relay nor the worker's
 * event loop.
 */
const TOO_MANY_QUERIES = `update @queries { ip saddr limit rate over ${limits.dnsPacketsPerSecond}/second burst ${limits.relayedPerSandbox} packets }`;
/**
 * A local network of containers or virtual machines. A bridge or veth with a default route leads to other
 * hosts.
 */
const TO_GUESTS = 'meta oifkind { "bridge", "veth" } oifname != @exits ip daddr != @host_networks';

export interface RulesOptions {
  readonly table: string;
  readonly addresses: Addresses;
  /** Groups of interfaces: sandboxes with egress, and those without. */
  readonly open: number;
  readonly shut: number;
  readonly services: readonly OpenService[];
  readonly hostPorts: HostPorts;
  readonly publicPorts: readonly PublicPort[];
  /** IPv4 ranges of the host's containers and virtual machines that sandboxes may reach. */
  readonly hostNetworks: readonly string[];
  readonly ports: PortRange;
  /** Interfaces with a default route. */
  readonly exits: readonly string[];
  /** Interfaces of the host that forward for sandboxes only. */
  readonly uplinks: readonly string[];
  /**
   * Data planes of other hosts connect to the sandboxes' ports at this host: at this address, or at any for
   * 0.0.0.0.
   */
  readonly listenHost: string | undefined;
}

/**
 * The worker's table. An `owner` keeps it when others flush all rules, and it ends with that process. A
 * program that listens on 127.0.0.1 alone is reached too: the last step on the way in writes that
 * destination, and the first on the way out writes the sandbox's source back. Connection tracking sees
 * neither. Interfaces of other programs are usually in group 0, and the first rule of a chain lets their
 * packets pass.
 */
export function rulesOf(options: RulesOptions): string {
  return `table inet ${options.table} {
  flags owner
  ${setsOf(options)}
  ${fromSandboxes(options)}
  ${toLocalhost(options)}
  ${toSandboxes(options)}
  ${routerRules(options.uplinks)}
}
`;
}

/** Names of interfaces as elements of a set. */
export function names(interfaces: readonly string[]): readonly string[] {
  return interfaces.map((name) => `"${name}"`);
}

/** The elements of the sets for ports at all addresses of the host, and at one. */
export function publicElements(
  ports: readonly PublicPort[],
): Record<'public_ports' | 'public_listeners', string[]> {
  return {
    public_ports: ports.flatMap(({ address, port }) => (address === undefined ? [`${port}`] : [])),
    public_listeners: ports.flatMap(({ address, port }) =>
      address === undefined ? [] : [`${address} . ${port}`],
    ),
  };
}

function setsOf(options: RulesOptions): string {
  const { addresses, services, ports, hostPorts, hostNetworks, exits, listenHost } = options;
  const all = Array.from({ length: ports.to - ports.from + 1 }, (_, i) => ports.from + i);
  const forPublic = publicElements(options.publicPorts);
  const keyOf = ({ address, protocol, port }: OpenService): string => `${address} . ${protocol} . ${port}`;
  return `map address_by_interface {
    type ifname : ipv4_addr
    ${elements(all.map((port) => `"${INTERFACE}${port}" : ${addresses.of(port)}`))}
  }
  map address_by_port {
    type inet_service : ipv4_addr
    ${listenHost === undefined ? '' : elements(all.map((port) => `${port} : ${addresses.of(port)}`))}
  }
  map clone_ports { type inet_service : ipv4_addr; }
  map ipv6_relays { type inet_service : inet_service; }
  set for_all { type ipv4_addr . inet_proto . inet_service; ${elements(services.filter(({ isForAll }) => isForAll).map(keyOf))} }
  set for_open { type ipv4_addr . inet_proto . inet_service; ${elements(services.map(keyOf))} }
  set public_ports { type inet_service; ${elements(forPublic.public_ports)} }
  set public_listeners { type ipv4_addr . inet_service; ${elements(forPublic.public_listeners)} }
  set exits { type ifname; ${elements(names(exits))} }
  set host_networks { type ipv4_addr; flags interval; auto-merge; ${elements(hostNetworks)} }
  set refused { type ipv4_addr . ipv4_addr . inet_service; flags dynamic, timeout; timeout 1m; size ${limits.recordedRefusals}; }
  set retired_servers { type ipv4_addr; }
  set queries { type ipv4_addr; flags dynamic, timeout; timeout 1m; size 65535; }
  set host_ports { type inet_service; flags interval; ${elements(portElements(hostPorts))} }`;
}

function fromSandboxes(options: RulesOptions): string {
  const { open, shut, services, addresses } = options;
  const mine = `{ ${open}, ${shut} }`;
  const admissions = services.map(admissionOf).join('\n    ');
  const toHost = `iifgroup ${open} ip daddr != { 0.0.0.0/8, 127.0.0.0/8, ${addresses.range} } fib daddr type local`;
  const toPublicPorts = `${toHost} tcp dport @public_ports accept
    ${toHost} ip daddr . tcp dport @public_listeners accept`;
  return `chain leave_loopback {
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
    ip daddr ${addresses.gateway} meta l4proto { tcp, udp } th dport ${DNS_PORT} ${TOO_MANY_QUERIES} drop
    meta l4proto { tcp, udp } th dport ${DNS_PORT} ip daddr @retired_servers ${TOO_MANY_QUERIES} drop
    ct state established,related accept
    ip daddr . meta l4proto . th dport @for_all accept
    ip daddr ${addresses.localhost} meta l4proto { tcp, udp } th dport @host_ports accept
    ip daddr ${addresses.closed} ${RECORD}
    ip daddr { ${addresses.localhost}, ${addresses.closed} } drop
    iifgroup ${shut} reject
    ip daddr . meta l4proto . th dport @for_open accept
    ${toPublicPorts}
    fib daddr type local ${RECORD}
    fib daddr type != unicast reject
    ip daddr { 0.0.0.0/8, 127.0.0.0/8, ${METADATA.join(', ')} } reject
  }
  chain to_loopback {
    type nat hook prerouting priority dstnat - 1
    iifgroup != ${mine} accept
    ${services.flatMap(translationsOf).join('\n    ')}
    ip daddr ${addresses.localhost} goto to_localhost
  }
  chain to_host {
    type filter hook input priority filter
    iifgroup 0 accept
    iifgroup != ${mine} accept
    ct state established,related accept
    ct original ip daddr ${addresses.localhost} accept
    ${admissions}
    ${toPublicPorts}
    reject
  }
  chain to_outside {
    type filter hook forward priority filter
    iifgroup != ${mine} accept
    tcp flags syn tcp option maxseg size set rt mtu ip dscp set ${MARK}
    ip daddr ${addresses.localhost} goto refuse
    ct state established,related accept
    oifname "${INTERFACE}*" reject
    ${admissions}
    ${TO_GUESTS} ${RECORD}
    ${TO_GUESTS} goto refuse
  }
  chain refuse {
    meta l4proto tcp reject with tcp reset
    reject
  }`;
}

/**
 * An open port leads to its IPv4 socket, or else to the relay for its IPv6 listener. The service sees
 * 127.0.0.1 as the sender, which the default pg_hba.conf and the protected mode of Redis require. Without
 * open ports, the kernel needs no `socket` expression.
 */
function toLocalhost({ open, shut, addresses, hostPorts }: RulesOptions): string {
  if (!opensAnyPort(hostPorts)) return 'chain to_localhost { }';
  return `chain to_localhost {
    ip daddr set 127.0.0.1 socket transparent 0 dnat ip to 127.0.0.1
    meta l4proto tcp dnat ip to ${RELAY_HOST} : tcp dport map @ipv6_relays
    dnat ip to 127.0.0.1
  }
  chain from_localhost {
    type nat hook input priority 100
    iifgroup { ${open}, ${shut} } ct original ip daddr ${addresses.localhost} ip daddr 127.0.0.1 snat ip to 127.0.0.1
  }`;
}

function toSandboxes(options: RulesOptions): string {
  const { open, shut, addresses, ports } = options;
  const mine = `{ ${open}, ${shut} }`;
  // The nft of Ubuntu 22.04 rejects a range of one address.
  const own = [...new Set([ports.from, ports.to])].map((port) => addresses.of(port)).join('-');
  const arrivals = arrivalsOf(options);
  return `chain translate {
    type nat hook prerouting priority dstnat
    ${arrivals.map((rule) => `iifname != "${INTERFACE}*" ip dscp != ${MARK} ${rule}`).join('\n    ')}
  }
  chain translate_own {
    type nat hook output priority -100
    ${arrivals.join('\n    ')}
  }
  chain to_sandbox {
    type filter hook forward priority filter
    oifname != "${INTERFACE}*" ip daddr ${own} reject with tcp reset
    oifgroup != ${mine} accept
    ct state established,related accept
    ct status dnat accept
    reject
  }
  chain to_ended {
    type filter hook output priority filter
    oif lo accept
    ip daddr ${own} oifname != "${INTERFACE}*" reject with tcp reset
  }
  chain enter_loopback {
    type filter hook postrouting priority mangle
    oifgroup 0 accept
    oifgroup ${mine} meta l4proto tcp ct direction original ip daddr set 127.0.0.1
  }
  chain hide {
    type nat hook postrouting priority srcnat
    oifname != "${INTERFACE}*" ip saddr ${own} masquerade
    oifgroup ${mine} ip saddr 127.0.0.0/8 snat ip to ${addresses.gateway}
  }`;
}

/** Where a data plane's connection comes in, and to which sandbox it goes. */
function arrivalsOf({ listenHost }: RulesOptions): readonly string[] {
  if (listenHost === undefined) return [];
  const isOne = isIPv4(listenHost) && listenHost !== '0.0.0.0';
  const here = isOne ? `ip daddr ${listenHost}` : 'fib daddr type local';
  return ['clone_ports', 'address_by_port'].map((map) => `${here} dnat ip to tcp dport map @${map}`);
}

function elements(list: readonly string[]): string {
  return list.length === 0 ? '' : `elements = { ${list.join(', ')} }`;
}

function translationsOf({ address, protocol, port, on }: OpenService): string[] {
  if (on === undefined) return [];
  const destinations = port === DNS_PORT ? [address, '@retired_servers'] : [address];
  return destinations.map((to) => `ip daddr ${to} ${protocol} dport ${port} dnat ip to ${on}`);
}

/** After its translation a service is known by where the sandbox sent the packet to. */
function admissionOf({ address, protocol, port }: OpenService): string {
  return `meta l4proto ${protocol} ct original ip daddr ${address} ct original proto-dst ${port} accept`;
}
