/**
 * Joins an `EntrySocket` to a socket that a worker on the same host has connected to the sandbox and handed
 * over (handover.ts). The bytes then bypass the TLS connection to the worker. entry-connection.ts puts this
 * channel in place of the relayed stream, and it reports the same events as that stream would.
 */
import type { HostNames } from '../../os/host-names.ts';
import { EMPTY } from '../mux/frames.ts';
import type { HandedSocket } from '../mux/handover.ts';
import type { Channel, EntrySocket } from './entry-socket.ts';
import { SandboxSocket } from './sandbox-socket.ts';

/**
 * Returns the channel through which `user` reads and writes the handed socket.
 * @param stream stays open for as long as the socket, which is thus retired and lost together with the
 * stream's connection
 */
export function directChannel(
  handed: HandedSocket,
  stream: Channel,
  user: EntrySocket,
  names: HostNames,
): Channel {
  const sandbox: SandboxSocket = new SandboxSocket(handed, names, (bytes) => {
    if (!user.onData(Buffer.from(bytes))) sandbox.pause();
  });
  const onDrain = (): void => user.onDrain();
  sandbox.allowHalfOpen = true;
  sandbox.on('error', () => undefined).once('close', onDrain);
  sandbox.onceOver((how) => (how === 'end' ? user.onEnd() : user.onAbort({ kind: 'reset', reason: '' })));
  return {
    write(bytes) {
      if (!sandbox.writable) return true;
      sandbox.write(bytes);
      if (sandbox.writableLength === 0) return true;
      // The callback of an empty write runs once the earlier bytes have been written.
      sandbox.write(EMPTY, onDrain);
      return false;
    },
    end: () => sandbox.end(onDrain),
    resume: () => sandbox.resume(),
    close() {
      sandbox.destroy();
      stream.close();
    },
    reset: () => sandbox.breakOff(),
  };
}
