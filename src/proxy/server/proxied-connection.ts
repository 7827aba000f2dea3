/**
 * A connection from a trusted proxy, such as a load balancer, until its PROXY header has been read. That
 * header (proxy-header.ts) precedes all other bytes, and states the address of the proxy's caller. front.ts
 * then serves the connection like any other, and `callerAddressOf` returns that address.
 *
 * The header is optional, because a balancer's host also calls data planes directly, and a balancer can be
 * switched to sending it while it serves. So the proxy may state an address or not, as it likes. That gives
 * it no new right, since the address in its `X-Forwarded-For` is trusted too.
 */
import type { Socket } from 'node:net';
import { MAPPED_IPV4 } from '../../core/access/client-address.ts';
import { tcpSocketOf } from '../common/reset.ts';
import { parseProxyHeader } from './proxy-header.ts';

/** The caller's address from the PROXY header, by TCP socket. */
const sources = new WeakMap<Socket, string>();

/** Returns the address in the connection's PROXY header, or else that of its peer. */
export function callerAddressOf(socket: Socket): string {
  const address = sources.get(tcpSocketOf(socket) ?? socket) ?? socket.remoteAddress ?? '';
  // A listener on `::` reports an IPv4 caller in the form of IPv6.
  return address.replace(MAPPED_IPV4, '');
}

export class ProxiedConnection {
  readonly #socket: Socket;
  readonly #timeoutMs: number;
  readonly #acceptedMs = performance.now();

  /**
   * Starts to read the header.
   * @param onRead is called with the socket paused at the first byte after the header, or at its very first
   * byte if there is no header
   */
  constructor(socket: Socket, timeoutMs: number, onRead: () => void, onMalformed: () => void) {
    this.#socket = socket;
    this.#timeoutMs = timeoutMs;
    let received = Buffer.alloc(0);
    const onData = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes]);
      const header = parseProxyHeader(received);
      if (header.kind === 'incomplete') return;
      if (header.kind === 'malformed') {
        onMalformed();
        return this.breakOff();
      }
      if (header.kind === 'complete' && header.source !== undefined) sources.set(socket, header.source);
      socket.off('data', onData).pause();
      socket.unshift(received.subarray(header.kind === 'complete' ? header.bytes : 0));
      onRead();
    };
    socket.on('data', onData);
    socket.on('error', ignore);
  }

  /** Closes the connection if its header is overdue. front.ts calls this at regular intervals. */
  check(): void {
    this.closeIfIdle(this.#timeoutMs);
  }

  closeIfIdle(unusedMs: number): void {
    if (performance.now() - this.#acceptedMs >= unusedMs) this.breakOff();
  }

  breakOff(): void {
    this.#socket.destroy();
  }
}

/**
 * Ignores an error of the socket. It is defined here, because a closure in the constructor would retain the
 * received bytes for as long as the connection lasts.
 */
function ignore(): void {}
