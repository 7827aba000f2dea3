/**
 * The rules inside a sandbox's network namespace, which lead from its localhost to open ports of the host's.
 * The namespace belongs to the host's user namespace, so no code in a jail can change them.
 *
 *   LH1  a socket of the sandbox itself always comes first;
 *   LH2  only a port in the set `open` leaves the sandbox. The set starts as the worker's `hostPorts`, and
 *        can only shrink;
 *   LH3  the sandbox's own kernel refuses any other port, and the host gets a copy of the attempt
 *        (../network/refusals.ts).
 *
 * NAT cannot do this: it decides on the way out, and only on the way in can a rule look up the receiving
 * socket. So a packet without a socket is rewritten and duplicated to eth0, and replies are rewritten back.
 * No connection is tracked.
 */
import type { HostPorts } from '../../../lib/host-ports.ts';
import type { Addresses } from '../network/addresses.ts';
import { rangesOf } from '../network/port-ranges.ts';
import * as nft from './nftables.ts';

const LOOPBACK = '127.0.0.1';
export const LOOPBACK_INDEX = 1;
const OPEN = 'open';
const table = new nft.Table('localhost');
/**
 * Both ends see a loopback interface, and would send segments that do not fit the 1,500 bytes of the link
 * between them.
 */
const CLAMP = nft.HAS_SYN.concat(nft.setSegmentSize(1_460));
const TO_LOOPBACK = nft.setAddress('saddr', LOOPBACK).concat(nft.setAddress('daddr', LOOPBACK));
const IS_OPEN = nft.portIsIn(OPEN);

const CHAINS = [
  table.create(),
  table.portSet(OPEN),
  table.chain('leave', { type: 'filter', hook: 'prerouting', priority: -300 }),
  table.chain('to_host'),
  table.chain('confine', { type: 'filter', hook: 'output', priority: 0 }),
  table.chain('enter', { type: 'filter', hook: 'input', priority: 0 }),
  ...(['tcp', 'udp'] as const).map((protocol) =>
    table.rule(
      'leave',
      nft.cameBy(LOOPBACK_INDEX),
      nft.addressIs('saddr', LOOPBACK),
      nft.addressIs('daddr', LOOPBACK),
      nft.protocolIs(protocol),
      nft.goTo('to_host'),
    ),
  ),
  table.rule('to_host', nft.HAS_SOCKET, nft.ACCEPT),
  table.rule('to_host', IS_OPEN, CLAMP),
];

/** @param own the sandbox's address @param device the index of its interface */
export function leadToHost(addresses: Addresses, own: string, device: number, ports: HostPorts): void {
  const { gateway, localhost, closed } = addresses;
  const [fromOwn, duplicate] = [nft.setAddress('saddr', own), nft.duplicateTo(gateway, device)];
  nft.commit([
    ...CHAINS,
    ...table.addPorts(OPEN, rangesOf(ports)),
    table.rule('to_host', IS_OPEN, fromOwn, nft.setAddress('daddr', localhost), duplicate, nft.DROP),
    table.rule('to_host', nft.IS_FIRST_SYN, fromOwn, nft.setAddress('daddr', closed), duplicate, TO_LOOPBACK),
    table.rule('confine', nft.addressIs('daddr', localhost), nft.portIsIn(OPEN, false), nft.DROP),
    table.rule('enter', nft.addressIs('saddr', localhost, false), nft.ACCEPT),
    table.rule('enter', CLAMP),
    table.rule('enter', TO_LOOPBACK),
  ]);
}

/** Leaves only these ports open. */
export function restrictTo(only: readonly number[]): void {
  nft.commit([table.flush(OPEN), ...table.addPorts(OPEN, rangesOf({ only }))]);
}
