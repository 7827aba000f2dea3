/** Messages to the kernel (netlink(7)). Headers are little-endian, as on x64 and arm64. */
import { closeSync, writeSync } from 'node:fs';
import { constants } from 'node:os';
import { checked, CLOSE_ON_EXEC, errno, libc, NON_BLOCKING, systemError } from './libc.ts';

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const PROTOCOLS = { route: 0, netfilter: 12 } as const;
const NLMSG_ERROR = 2;
const NLM_F_REQUEST = 1;
const NLA_F_NESTED = 0x80_00;
const HEADER_BYTES = 16;
/** NLM_F_CREATE and NLM_F_EXCL. */
export const CREATE = 0x6_00;

/** Arrays are much cheaper than buffers for the hundreds of small parts of a jail's network. */
export type Bytes = readonly number[];

export const u16 = (value: number): Bytes => [value & 255, (value >> 8) & 255];
export const u32 = (value: number): Bytes => [
  value & 255,
  (value >> 8) & 255,
  (value >> 16) & 255,
  value >>> 24,
];
/** In network byte order. */
export const be16 = (value: number): Bytes => u16(value).toReversed();
export const be32 = (value: number): Bytes => u32(value).toReversed();
export const ipv4 = (address: string): Bytes => address.split('.').map(Number);
export const mac = (address: string): Bytes => address.split(':').map((byte) => Number.parseInt(byte, 16));
export const text = (ascii: string): Bytes => `${ascii}\0`.split('').map((one) => one.charCodeAt(0));

export function attribute(type: number, ...parts: readonly Bytes[]): Bytes {
  const bytes = [0, 0, type & 255, type >> 8].concat(...parts);
  [bytes[0], bytes[1]] = [bytes.length & 255, bytes.length >> 8];
  while (bytes.length % 4 !== 0) bytes.push(0);
  return bytes;
}

export function nested(type: number, ...attributes: readonly Bytes[]): Bytes {
  return attribute(type | NLA_F_NESTED, ...attributes);
}

/** @param parts the header of its family, and attributes */
export function message(type: number, flags: number, ...parts: readonly Bytes[]): Buffer {
  const bytes = Buffer.from(
    Array<number>(HEADER_BYTES)
      .fill(0)
      .concat(...parts),
  );
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt16LE(type, 4);
  bytes.writeUInt16LE(flags | NLM_F_REQUEST, 6);
  return bytes;
}

/** It belongs to the network namespace that the thread is in now. */
export function openNetlink(protocol: keyof typeof PROTOCOLS): number {
  const type = SOCK_RAW | CLOSE_ON_EXEC | NON_BLOCKING;
  return checked('open a netlink socket', libc().socket(AF_NETLINK, type, PROTOCOLS[protocol]));
}

const reply = Buffer.alloc(HEADER_BYTES + 4);

/**
 * The kernel handles the messages during the write, and reports failures without being asked. Other replies
 * are discarded.
 * @param action for the error of the first message that fails
 */
export function send(action: string, socket: number, messages: readonly Buffer[]): void {
  writeSync(socket, Buffer.concat(messages));
  let failure = 0;
  while (libc().recv(socket, reply, reply.length, 0) > 0)
    if (reply.readUInt16LE(4) === NLMSG_ERROR) failure ||= -reply.readInt32LE(HEADER_BYTES);
  // A socket whose replies overflowed reports that first.
  if (failure === 0 && errno() !== constants.errno.EAGAIN) failure = errno();
  if (failure !== 0) throw systemError(action, failure);
}

/** As {@link send}, in the network namespace that the thread is in now. */
export function sendHere(
  action: string,
  protocol: keyof typeof PROTOCOLS,
  messages: readonly Buffer[],
): void {
  const socket = openNetlink(protocol);
  try {
    send(action, socket, messages);
  } finally {
    closeSync(socket);
  }
}
