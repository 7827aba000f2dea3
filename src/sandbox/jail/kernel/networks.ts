/** A network namespace for each sandbox, connected to the host by a pair of interfaces (rtnetlink(7)). */
import { closeSync, existsSync, write, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import type { HostPorts } from '../../../lib/host-ports.ts';
import { Addresses, GATEWAY_MAC, INTERFACE, macOf } from '../network/addresses.ts';
import { libc, systemError } from './libc.ts';
import { leadToHost, LOOPBACK_INDEX, restrictTo } from './localhost.ts';
import { inside, insideNew } from './namespaces.ts';
import {
  attribute,
  CREATE,
  ipv4,
  mac,
  message,
  nested,
  openNetlink,
  send,
  sendHere,
  text,
  u16,
  u32,
  type Bytes,
} from './netlink.ts';
import * as nft from './nftables.ts';

/** From linux/rtnetlink.h, if_link.h and neighbour.h. */
const RTM = {
  NEWLINK: 16,
  DELLINK: 17,
  GETLINK: 18,
  SETLINK: 19,
  NEWADDR: 20,
  NEWROUTE: 24,
  NEWNEIGH: 28,
} as const;
const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  LINKINFO: 18,
  GROUP: 27,
  NET_NS_FD: 28,
  TX_QUEUES: 31,
  RX_QUEUES: 32,
} as const;
const SCOPES = { global: 0, link: 253 } as const;
const [INET, IFF_UP, NUD_PERMANENT, MAIN_TABLE, RTPROT_BOOT, RTN_UNICAST] = [2, 1, 0x80, 254, 3, 1];

const SETTINGS = '/proc/sys/net';
const HAS_IPV6 = existsSync(`${SETTINGS}/ipv6`);
const OWN_INTERFACE = 'eth0';
/** By default the kernel allocates a queue for each processor. */
const ONE_QUEUE = attribute(IFLA.TX_QUEUES, u32(1)).concat(attribute(IFLA.RX_QUEUES, u32(1)));

export interface NetworkPlan {
  /** Of {@link Addresses}. */
  readonly range: string;
  readonly group: number;
  /** Undefined: the kernel lacks a part of the rules for localhost. */
  readonly hostPorts: HostPorts | undefined;
}

/**
 * `struct ifinfomsg`.
 * @param index 0: an attribute names the interface
 * @param flags those that are switched on
 */
const link = (index: number, flags = 0): Bytes => u32(0).concat(u32(index), u32(flags), u32(flags));
const named = (name: string): Bytes => attribute(IFLA.IFNAME, text(name));
const up = (index: number): Buffer => message(RTM.SETLINK, 0, link(index, IFF_UP));
const inGroup = (port: number, group: number): Buffer =>
  message(RTM.SETLINK, 0, link(0), named(`${INTERFACE}${port}`), attribute(IFLA.GROUP, u32(group)));

function pair(port: number, group: number, namespace: number): Buffer {
  const peer = [
    named(OWN_INTERFACE),
    attribute(IFLA.ADDRESS, mac(macOf(port))),
    attribute(IFLA.NET_NS_FD, u32(namespace)),
  ];
  const kind = nested(
    IFLA.LINKINFO,
    attribute(1, text('veth')),
    nested(2, attribute(1, link(0), ...peer, ONE_QUEUE)),
  );
  const own = [
    named(`${INTERFACE}${port}`),
    attribute(IFLA.ADDRESS, mac(GATEWAY_MAC)),
    attribute(IFLA.GROUP, u32(group)),
  ];
  return message(RTM.NEWLINK, CREATE, link(0), ...own, ONE_QUEUE, kind);
}

/**
 * Brings one end up. Its peer is a permanent neighbour, so neither side has to ask for the other's address.
 */
function connect(
  index: number,
  scope: number,
  own: string,
  peer: string,
  peerMac: string,
): readonly Buffer[] {
  const neighbour = [INET, 0, 0, 0].concat(u32(index), u16(NUD_PERMANENT), [0, 0]);
  return [
    up(index),
    message(
      RTM.NEWADDR,
      CREATE,
      [INET, 32, 0, scope],
      u32(index),
      attribute(2, ipv4(own)),
      attribute(1, ipv4(peer)),
    ),
    message(RTM.NEWNEIGH, CREATE, neighbour, attribute(1, ipv4(peer)), attribute(2, mac(peerMac))),
  ];
}

function defaultRoute(gateway: string): Buffer {
  const header = [INET, 0, 0, 0, MAIN_TABLE, RTPROT_BOOT, SCOPES.global, RTN_UNICAST].concat(u32(0));
  return message(RTM.NEWROUTE, CREATE, header, attribute(5, ipv4(gateway)));
}

function set(path: string, value: string): void {
  writeFileSync(`${SETTINGS}/${path}`, value, { flag: 'r+' });
}

/** `route_localnet` lets packets from and to 127.0.0.1 pass, which the rules translate. @returns its index */
function prepare(name: string): number {
  set(`ipv4/conf/${name}/route_localnet`, '1');
  if (HAS_IPV6) set(`ipv6/conf/${name}/disable_ipv6`, '1');
  return indexOf(name);
}

function indexOf(name: string): number {
  const index = libc().if_nametoindex(name);
  if (index === 0) throw systemError(`find the interface ${name}`);
  return index;
}

/**
 * If it fails, the kernel removes the rest with the namespace.
 * @returns a descriptor of the namespace; undefined if the host already has the interface of this port
 */
export function makeNetwork(port: number, { range, group, hostPorts }: NetworkPlan): number | undefined {
  const addresses = new Addresses(range);
  const [name, own, { gateway }] = [`${INTERFACE}${port}`, addresses.of(port), addresses];
  if (existsSync(`${SETTINGS}/ipv4/conf/${name}`)) return undefined;
  const action = `set up the interface ${name}`;
  const host = openNetlink('route');
  let namespace: number | undefined;
  try {
    namespace = insideNew('net', (created) => created);
    send(action, host, [pair(port, group, namespace)]);
    set(`ipv4/conf/${name}/forwarding`, '1');
    const outer = prepare(name);
    send(action, host, connect(outer, SCOPES.link, gateway, own, macOf(port)));
    inside('net', namespace, () => {
      // Code in a sandbox is never privileged, but has all ports.
      set('ipv4/ip_unprivileged_port_start', '0');
      set('ipv4/ping_group_range', '0 2147483647');
      const inner = prepare(OWN_INTERFACE);
      const changes = connect(inner, SCOPES.global, own, gateway, GATEWAY_MAC);
      sendHere(action, 'route', [up(LOOPBACK_INDEX), ...changes, defaultRoute(gateway)]);
      if (hostPorts !== undefined) leadToHost(addresses, own, inner, hostPorts);
    });
    // The end that was up first drops packets until the kernel has noticed its carrier. Since Linux 6.8, a
    // query makes it do that now.
    send(action, host, [message(RTM.GETLINK, 0, link(outer))]);
    return namespace;
  } catch (error) {
    if (namespace !== undefined) closeSync(namespace);
    throw error;
  } finally {
    closeSync(host);
  }
}

/**
 * A network without addresses or processes, whose interfaces look like those of a sandbox. Its link ends in a
 * second namespace.
 * @returns descriptors of both namespaces
 */
export function makeModelNetwork(): readonly [model: number, peer: number] {
  const action = 'set up the network that /sys shows';
  return insideNew('net', (model) => {
    const peer = insideNew('net', (created) => {
      sendHere(action, 'route', [pair(0, 0, model)]);
      sendHere(action, 'route', [up(prepare(`${INTERFACE}0`))]);
      inside('net', model, () => sendHere(action, 'route', [up(LOOPBACK_INDEX), up(prepare(OWN_INTERFACE))]));
      return created;
    });
    return [model, peer];
  });
}

/** @throws if the kernel lacks a part of the rules for localhost */
export function tryLocalhost(range: string, ports: HostPorts): void {
  const addresses = new Addresses(range);
  insideNew('net', (namespace) => {
    leadToHost(addresses, addresses.gateway, LOOPBACK_INDEX, ports);
    closeSync(namespace);
  });
}

export function moveToGroup(port: number, group: number): void {
  sendHere(`change the interface ${INTERFACE}${port}`, 'route', [inGroup(port, group)]);
}

export function restrictHostPorts(namespace: number, ports: readonly number[]): void {
  inside('net', namespace, () => restrictTo(ports));
}

/** Connections from outside to one port of a sandbox lead to another. */
export function redirect(namespace: number, from: number, to: number): void {
  const table = new nft.Table('baton');
  inside('net', namespace, () =>
    nft.commit([
      table.create(),
      table.chain('exposed', { type: 'nat', hook: 'prerouting', priority: -100 }),
      table.rule(
        'exposed',
        nft.cameBy(indexOf(OWN_INTERFACE)),
        nft.protocolIs('tcp'),
        nft.portIs(from),
        nft.translateTo(to),
      ),
    ]),
  );
}

/**
 * Deletes the interfaces, which lingering connections would keep alive with their namespaces. The kernel
 * takes tens of milliseconds for that, so another thread waits for it.
 * @param group of no other interfaces: deleted as one, they cost the kernel as much as a single one
 */
export async function removeNetworks(
  networks: readonly { readonly port: number; readonly namespace: number }[],
  group: number,
): Promise<void> {
  try {
    const deletion = message(RTM.DELLINK, 0, link(0), attribute(IFLA.GROUP, u32(group)));
    const socket = openNetlink('route');
    const messages = Buffer.concat([...networks.map(({ port }) => inGroup(port, group)), deletion]);
    await promisify(write)(socket, messages).finally(() => closeSync(socket));
  } finally {
    for (const { namespace } of networks) closeSync(namespace);
  }
}
