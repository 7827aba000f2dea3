/**
 * A connection from a trusted proxy, until its PROXY header (proxy-header.ts) has been read. front.ts then
 * serves it like any other, and `callerAddressOf` gives the caller's address from the header.
 *
 * The header is optional, because a balancer's host also calls data planes directly, and a balancer can be
 * switched over while it serves. That gives the proxy no new right, since its `X-Forwarded-For` is trusted
 * too.
 */
import type { Socket } from 'node:net';
import { MAPPED_IPV4 } from '../../core/access/client-address.ts';
import { tcpSocketOf } from '../common/reset.ts';
import { parseProxyHeader } from './proxy-header.ts';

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

  /** @param onRead is called with the socket paused at the first byte after the header, if there is one */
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
 * Ignores an error. A closure in the constructor would retain the received bytes for as long as the
 * connection lasts.
 */
function ignore(): void {}
