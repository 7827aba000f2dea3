/**
 * The rules inside a sandbox's network namespace, which lead from its localhost to open ports of the host's. The namespace belongs to the
 * host's user namespace, so no code in a jail can change them.
 *
 *   LH1  a socket of the sandbox itself always comes first;
 *   LH2  only a port in the set `open` leaves the sandbox. The set starts as the worker's `hostPorts`, and can only shrink;
 *   LH3  the sandbox's own kernel refuses any other port, and the host gets a copy of the attempt (network-refusals.ts).
 *
 * NAT cannot do this: it decides on the way out, and only on the way in can a rule look up the receiving socket. So a packet without a
 * socket is rewritten and duplicated to eth0, and replies are rewritten back. No connection is tracked.
 */
import type { HostPorts } from '../../lib/host-ports.ts';
import type { Addresses } from './network-addresses.ts';

const TABLE = 'ip localhost';
/** Both ends see a loopback interface, and would send segments that do not fit the 1,500 bytes of the link between them. */
const CLAMP = 'tcp flags syn tcp option maxseg size set 1460';

/** For `nft -f`. `socket transparent 0` matches any ordinary socket, and fails if there is none. */
export function localhostRules(addresses: Addresses, own: string, ports: HostPorts): string {
  const { gateway, localhost, closed } = addresses;
  const toHost = (address: string): string =>
    `ip saddr set ${own} ip daddr set ${address} dup to ${gateway} device "eth0"`;
  return `table ${TABLE} {
  ${portSet('open', ports)}
  chain leave {
    type filter hook prerouting priority raw
    iif lo ip saddr 127.0.0.1 ip daddr 127.0.0.1 meta l4proto { tcp, udp } goto to_host
  }
  chain to_host {
    socket transparent 0 accept
    tcp dport @open ${CLAMP}
    th dport @open ${toHost(localhost)} drop
    tcp flags == syn ${toHost(closed)} ip saddr set 127.0.0.1 ip daddr set 127.0.0.1
  }
  chain confine {
    type filter hook output priority filter
    ip daddr ${localhost} th dport != @open drop
  }
  chain enter {
    type filter hook input priority filter
    ip saddr != ${localhost} accept
    ${CLAMP}
    ip saddr set 127.0.0.1 ip daddr set 127.0.0.1
  }
}`;
}

/** For `nft`: leaves only these ports open. */
export function restrictTo(ports: readonly number[]): string {
  const flush = `flush set ${TABLE} open`;
  if (ports.length === 0) return flush;
  return `${flush}; add element ${TABLE} open { ${[...new Set(ports)].join(', ')} }`;
}

export function portSet(name: string, ports: HostPorts): string {
  const elements = 'only' in ports ? [...new Set(ports.only)] : rangesWithout(ports.except);
  const listed = elements.length === 0 ? '' : `elements = { ${elements.join(', ')} }`;
  return `set ${name} { type inet_service; flags interval; ${listed} }`;
}

export function rangesWithout(ports: readonly number[]): readonly string[] {
  const bounds = [0, ...ports.toSorted((a, b) => a - b), 65_536];
  return bounds.slice(1).flatMap((bound, i) => {
    const [from, to] = [(bounds[i] ?? 0) + 1, bound - 1];
    return from > to ? [] : [from === to ? `${from}` : `${from}-${to}`];
  });
}
