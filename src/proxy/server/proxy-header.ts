/**
 * Parses the header of the PROXY protocol, with which a load balancer passes on the caller's address at the
 * start of a connection. It supports versions 1 and 2 (sections 2.1 and 2.2 of HAProxy's
 * doc/proxy-protocol.txt). proxied-connection.ts calls it until enough bytes have arrived.
 */
import { isIP, SocketAddress } from 'node:net';
import { MAPPED_IPV4 } from '../../core/access/client-address.ts';

export type ProxyHeader =
  /**
   * `bytes` is the header's length, and `source` is the caller's address. `source` is undefined for the
   * balancer's own connection, and for a caller that does not use TCP over IPv4 or IPv6.
   */
  | { readonly kind: 'complete'; readonly bytes: number; readonly source: string | undefined }
  | { readonly kind: 'absent' | 'incomplete' | 'malformed' };

const INCOMPLETE: ProxyHeader = { kind: 'incomplete' };
const MALFORMED: ProxyHeader = { kind: 'malformed' };

const V1_SIGNATURE = Buffer.from('PROXY ');
const V1_MAX_BYTES = 107;
const V1_TCP = /^PROXY TCP([46]) ([\da-fA-F:.]+) ([\da-fA-F:.]+) (0|[1-9]\d*) (0|[1-9]\d*)\r\n$/;
const V1_UNKNOWN = /^PROXY UNKNOWN(?: .*)?\r\n$/;
const MAX_PORT = 65_535;

const V2_SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
const V2_FIXED_BYTES = 16;
/** The byte of each command, which has the version in its upper four bits. */
const V2_COMMAND = { LOCAL: 0x20, PROXY: 0x21 } as const;
const TCP_OVER_IPV4 = 0x11;
const TCP_OVER_IPV6 = 0x21;
/** The length of the addresses for each family: AF_UNSPEC, AF_INET, AF_INET6 and AF_UNIX. */
const V2_ADDRESS_BYTES = [0, 12, 36, 216];
/** The number of valid transports: UNSPEC, STREAM and DGRAM. */
const V2_TRANSPORTS = 3;

/**
 * Parses the header at the start of a connection. The result is `absent` if the connection begins with
 * something else, and `incomplete` if more bytes are needed.
 * @param received all bytes of the connection so far
 */
export function parseProxyHeader(received: Buffer): ProxyHeader {
  if (mayBeginWith(received, V1_SIGNATURE)) return parseV1(received);
  return mayBeginWith(received, V2_SIGNATURE) ? parseV2(received) : { kind: 'absent' };
}

function mayBeginWith(received: Buffer, signature: Buffer): boolean {
  return received.subarray(0, signature.length).equals(signature.subarray(0, received.length));
}

/** Parses the header of version 1, which is one line of text. */
function parseV1(received: Buffer): ProxyHeader {
  const bytes = received.subarray(0, V1_MAX_BYTES).indexOf('\n') + 1;
  if (bytes === 0) return received.length < V1_MAX_BYTES ? INCOMPLETE : MALFORMED;
  const line = received.toString('latin1', 0, bytes);
  if (V1_UNKNOWN.test(line)) return { kind: 'complete', bytes, source: undefined };
  const [, version, source = '', destination = '', ...ports] = V1_TCP.exec(line) ?? [];
  if ([source, destination].some((address) => isIP(address) !== Number(version))) return MALFORMED;
  if (ports.some((port) => Number(port) > MAX_PORT)) return MALFORMED;
  return { kind: 'complete', bytes, source: version === '4' ? source : canonicalIpv6(source) };
}

/** Parses the binary header of version 2, and skips the extensions after the addresses. */
function parseV2(received: Buffer): ProxyHeader {
  if (received.length < V2_FIXED_BYTES) return INCOMPLETE;
  const command = received.readUInt8(12);
  const protocol = received.readUInt8(13);
  const length = received.readUInt16BE(14);
  const isLocal = command === V2_COMMAND.LOCAL;
  const isValid =
    command === V2_COMMAND.PROXY &&
    (protocol & 0xf) < V2_TRANSPORTS &&
    length >= (V2_ADDRESS_BYTES[protocol >> 4] ?? Infinity);
  if (!isLocal && !isValid) return MALFORMED;
  const bytes = V2_FIXED_BYTES + length;
  if (received.length < bytes) return INCOMPLETE;
  const source = isLocal ? undefined : sourceOf(protocol, received.subarray(V2_FIXED_BYTES));
  return { kind: 'complete', bytes, source };
}

function sourceOf(protocol: number, addresses: Buffer): string | undefined {
  if (protocol === TCP_OVER_IPV4) return addresses.subarray(0, 4).join('.');
  if (protocol !== TCP_OVER_IPV6) return undefined;
  const groups = Array.from({ length: 8 }, (_, i) => addresses.readUInt16BE(2 * i).toString(16));
  return canonicalIpv6(groups.join(':'));
}

/** Spells the address as a socket reports it, so that a caller has one spelling in rate limits and logs. */
function canonicalIpv6(address: string): string {
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(MAPPED_IPV4, '');
}
