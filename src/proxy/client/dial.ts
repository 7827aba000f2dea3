/** A connection for HTTP/1.1 to an address of any kind. */
import type { Socket } from 'node:net';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { Entries } from './entries.ts';
import { EntrySocket } from './entry-socket.ts';
import type { HostNames } from '../../os/host-names.ts';
import { reset } from '../common/reset.ts';
import { SandboxSocket } from './sandbox-socket.ts';
import { dialTls, isTls, type TlsClient } from './tls-dial.ts';

export interface DialOptions {
  readonly names: HostNames;
  /** For `tls:` addresses. */
  readonly identity?: TlsClient | undefined;
  /** For those of sandboxes. */
  readonly entries?: Entries | undefined;
}

/** @param onBytes gets a buffer that may be overwritten after the call */
export function dial(
  address: SandboxAddress,
  { names, identity, entries }: DialOptions,
  onOpen: () => void,
  onBytes: (bytes: Buffer) => void,
): Socket | EntrySocket {
  if (!isTls(address)) return new SandboxSocket(address, names, onBytes).on('connect', onOpen);
  const onSecure = (): void => {
    socket.on('data', onBytes).resume();
    onOpen();
  };
  const socket: Socket | EntrySocket =
    entries?.dial(address, onSecure) ?? dialTls(address, identity, names.lookup, 'http/1.1', onSecure);
  return socket;
}

/** Closes it so that the other side knows that something is missing. */
export function breakOff(socket: Socket | EntrySocket): void {
  if (socket instanceof SandboxSocket || socket instanceof EntrySocket) socket.breakOff();
  else reset(socket);
}
