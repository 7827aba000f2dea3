/**
 * Asks whether a jail listens on a port. A start asks many times, and a socket of Node costs much more than
 * these calls.
 */
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { accepts } from '../../process/start/connecting.ts';
import { AF_INET, CLOSE_ON_EXEC, errno, libc, NON_BLOCKING, SOCK_STREAM } from './libc.ts';
import { be16, ipv4, u16 } from './netlink.ts';

/** @param address IPv4, of a jail of this host */
export async function jailAccepts(address: string, port: number): Promise<boolean> {
  const socket = libc().socket(AF_INET, SOCK_STREAM | CLOSE_ON_EXEC | NON_BLOCKING, 0);
  if (socket < 0) return false;
  const peer = Buffer.alloc(16);
  peer.set(u16(AF_INET).concat(be16(port), ipv4(address)));
  const connect = (): number => (libc().connect(socket, peer, peer.length) === 0 ? 0 : errno());
  const first = connect();
  // The kernel has usually exchanged the packets during the first call, and the second returns the outcome.
  const outcome = first === constants.errno.EINPROGRESS ? connect() : first;
  closeSync(socket);
  return outcome === constants.errno.EALREADY ? accepts(address, port) : outcome === 0;
}
