/**
 * The client's side of a TCP or unix connection without TLS, usually to a sandbox. Data planes use it
 * (dial.ts), and so does the worker's TLS listener when it relays a stream (tls-listener/entry.ts).
 *
 * It corrects Node's socket where that loses data or hides a reset. For example, a server that rejects an
 * upload responds and closes while the upload is still being sent. The next write then fails, and Node would
 * destroy the socket with the response unread. This socket first reads what has arrived.
 */
import { readSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import { assert } from '../../lib/assert.ts';
import { hostAndPort, type HostPort } from '../../lib/host-port.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { UpstreamFailure } from '../../ports/upstream.ts';
import type { HostNames } from '../../os/host-names.ts';
import { reset } from '../common/reset.ts';
import type { HandedSocket } from '../mux/handover.ts';
import { PROBE_MS } from './tls-dial.ts';

/** The read buffer that all sockets share. A reader must copy any bytes that it needs later. */
const RECEIVED = Buffer.allocUnsafe(65_536);

/** The errors of a connect for which this process or host is to blame, and not the sandbox. */
const LOCAL_FAILURES = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL', 'EAGAIN']);

export class SandboxSocket extends Socket {
  readonly #isTcp: boolean;
  #hasFailed = false;

  /**
   * Connects to an address, or wraps a connected socket that a worker has handed over to this process.
   * @param onBytes receives a buffer that is overwritten after the call
   */
  constructor(target: SandboxAddress | HandedSocket, names: HostNames, onBytes: (bytes: Buffer) => void) {
    // Unlike `data` events, `onread` continues after a failed write.
    const onread = {
      buffer: RECEIVED,
      callback: (count: number): boolean => {
        onBytes(RECEIVED.subarray(0, count));
        return true;
      },
    };
    const options: SocketConstructorOpts = { onread };
    const isHanded = typeof target !== 'string';
    super(isHanded ? { fd: target.fd, ...options } : options);
    this.#isTcp = isHanded ? target.isTcp : target.startsWith('tcp:');
    if (isHanded) return;
    this.setNoDelay(true);
    this.setKeepAlive(true, PROBE_MS);
    this.connect({ lookup: names.lookup, ...socketAddress(target) });
  }

  /** Returns the descriptor of the connected socket, for handing it to another process. */
  forHandover(): HandedSocket {
    return { fd: this.#descriptor, isTcp: this.#isTcp };
  }

  /** The socket's file descriptor, for which Node has no public accessor. */
  get #descriptor(): number {
    return (Reflect.get(this, '_handle') as { readonly fd: number }).fd;
  }

  /**
   * Turns a false end into an error. libuv reports a reset that arrives together with the last bytes as an
   * orderly end (`uv__stream_io` in src/unix/stream.c), which would complete a response without a length. One
   * more read tells the two apart.
   */
  override push(chunk: unknown, encoding?: BufferEncoding): boolean {
    try {
      if (chunk === null && this.#isTcp && this.bytesRead > 0 && !this.destroyed)
        readSync(this.#descriptor, RECEIVED);
    } catch (error) {
      this.destroy(error as Error);
      return false;
    }
    return super.push(chunk, encoding);
  }

  /** Reports how the sandbox's bytes have ended, for a reader that passes them on. */
  onceOver(report: (how: 'end' | 'reset') => void): void {
    // A close without an orderly end is a reset, except on a unix socket. That is reset only because the
    // sandbox left a request unread, so its response is complete.
    const onClose = (): void => report(this.#isTcp ? 'reset' : 'end');
    this.once('close', onClose).once('end', () => {
      // If the sandbox closed before the request reached it, its kernel would reset the request. So this end
      // is reported as a reset too.
      if (this.endedBeforeRequest()) {
        this.destroy();
        return;
      }
      this.off('close', onClose);
      report('end');
    });
  }

  /** Resets a TCP connection, which shows the other side that data is missing. Unix sockets have no reset. */
  breakOff(): void {
    if (this.#isTcp) reset(this);
    else this.destroy();
  }

  /**
   * Whether the server has closed a new TCP connection before any request reached it. Call this at the event
   * `end`. Either nothing was sent, or the server's kernel has refused the late bytes with a reset (RFC 1122,
   * section 4.2.2.13). A socket that was reset has no remote address.
   */
  endedBeforeRequest(): boolean {
    if (!this.#isTcp || this.bytesRead > 0 || this.writableEnded) return false;
    return this.bytesWritten === 0 || this.remoteAddress === undefined;
  }

  /**
   * Delays the destruction after a failed write, so that a response that has already arrived is still read.
   */
  override destroy(error?: Error): this {
    const isWriteFailure = error !== undefined && 'syscall' in error && error.syscall === 'write';
    if (!isWriteFailure || this.#hasFailed) return super.destroy(error);
    this.#hasFailed = true;
    // Sockets are read between two immediates.
    setImmediate(() => setImmediate(() => super.destroy(error)));
    return this;
  }
}

/**
 * Classifies a failed connect: `unsent` if this host or a name lookup is to blame, and otherwise `refused`.
 */
export function connectFailure(error: Error): UpstreamFailure {
  const { code = '', syscall } = error as NodeJS.ErrnoException;
  return LOCAL_FAILURES.has(code) || syscall === 'getaddrinfo' ? 'unsent' : 'refused';
}

/** Converts a `unix:` or `tcp:` address into the options of Node's `connect`. */
export function socketAddress(address: SandboxAddress): { path: string } | HostPort {
  if (address.startsWith('unix:')) return { path: address.slice(5) };
  assert(address.startsWith('tcp:') && address.lastIndexOf(':') > 4, `a sandbox address, not ${address}`);
  return hostAndPort(address.slice(4));
}
