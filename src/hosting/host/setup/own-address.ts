/** Finds out how the address that the operator gives leads to this host. */
import { randomUUID } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { BatonError } from '../../../lib/errors.ts';
import { PORTS } from '../../deployment/site.ts';
import { isLocalAddress, listenHostFor } from './checks.ts';
import { whileSending } from './reachability.ts';
import type { HostRecord } from '../record.ts';

const CONNECT_MS = 5_000;
const PUBLIC_PORTS = [443, 80];

type OwnAddress = Pick<HostRecord, 'address' | 'publicAddress'>;

/**
 * A cloud maps a public address to a private one, behind a firewall that opens only the ports for browsers.
 * The cluster's processes then use the private address.
 * @returns an error if the address does not lead here
 */
export async function ownAddress(given: string): Promise<OwnAddress | BatonError> {
  const listenHost = await listenHostFor(given);
  if (await isLocalAddress(given)) return { address: given };
  const [hasPeerPort, ...hasPublicPort] = await Promise.all(
    [PORTS.peer, ...PUBLIC_PORTS].map((port) => leadsHere(given, port, listenHost)),
  );
  if (hasPeerPort === true) return { address: given };
  const address = await addressTowards(given);
  if (address !== undefined && hasPublicPort.includes(true)) return { address, publicAddress: given };
  const hint =
    address === undefined
      ? 'use a name or address at which all hosts, this one too, reach this host'
      : `behind NAT, open the ports 443 and 80, or pass --address ${address} --public-address ${given}`;
  const message = `--address: ${given} is not an address of this host, and connections to it do not arrive here`;
  return new BatonError('invalid-argument', message, { hint, fields: { path: '--address' } });
}

/** False also if this process cannot listen on the port. */
async function leadsHere(host: string, port: number, listenHost: string): Promise<boolean> {
  const nonce = randomUUID();
  const receive = (): Promise<string> =>
    text(connect({ host, port, signal: AbortSignal.timeout(CONNECT_MS) }));
  return (await whileSending(nonce, listenHost, [port], receive).catch(() => '')) === nonce;
}

/**
 * The source address of the route to it. Connecting a UDP socket sends no packet. Undefined: there is no
 * route.
 */
async function addressTowards(host: string): Promise<string | undefined> {
  const { address, family } = await lookup(host);
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(PORTS.peer, address);
    await once(socket, 'connect');
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
