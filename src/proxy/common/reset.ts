/**
 * Closes a TCP connection with a reset, so that the other side sees that data is missing. The proxy and the
 * worker's relays use it where an orderly close would make a truncated message look complete.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

/**
 * Resets the connection, or only destroys the socket if it is being ended. Under TLS, it resets the TCP
 * socket below: Node cannot reset a TLS socket, and treats a connection that closes without TLS's own end as
 * complete.
 */
export function reset(socket: Socket): void {
  const plain = tcpSocketOf(socket);
  // libuv refuses a reset during a shutdown (uv_tcp_close_reset).
  const isEnding = socket.writableEnded && !socket.writableFinished;
  if (plain?.destroyed === false && !socket.destroyed && !isEnding) plain.resetAndDestroy();
  socket.destroy();
}

/** Returns the socket itself or, for a TLS socket, the one below it. Returns null if there is none below. */
export function tcpSocketOf(socket: Socket): Socket | null {
  return socket instanceof TLSSocket ? (Reflect.get(socket, '_parent') as Socket | null) : socket;
}
