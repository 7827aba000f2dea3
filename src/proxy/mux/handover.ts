/**
 * Lets a worker hand connected sockets to a data plane on the same host, so that their bytes need no TLS and
 * no relay (ADR 87). The descriptors travel over the channel: a unix socket beside the multiplexed TLS
 * connection. The data plane offers the channel's name and a secret over that connection
 * (entry-connection.ts), and the worker connects to it (tls-listener/entry.ts).
 *
 *   HK1  The channel belongs to one TLS connection. The data plane listens before it sends the name, and
 *        accepts only the connection that repeats the secret of its offer.
 *   HK2  The channel carries no requests. The worker sends a socket only for a stream that asks for one,
 *        after the checks that every stream passes.
 *   HK3  A socket is sent before its stream's accept frame, and the channel is read before the frames. If
 *        no message has come for a stream, it is relayed.
 */
import { randomBytes } from 'node:crypto';
import { closeSync } from 'node:fs';
import type { Socket } from 'node:net';
import {
  acceptWaiting,
  connectToName,
  listenAtName,
  readMessages,
  sendMessage,
} from '../../os/descriptor-channel.ts';

/**
 * The prefixes for the text of an open frame, the frame with which a data plane opens a stream. That text is
 * normally a sandbox id. `OFFER` offers the channel instead, and `DIRECT` asks for the sandbox's socket. They
 * cannot be mistaken for a sandbox id, which has no space.
 */
export const OFFER = 'channel ';
export const DIRECT = 'direct ';

const NAME_PREFIX = 'baton-handover-';

export interface HandedSocket {
  readonly fd: number;
  readonly isTcp: boolean;
}

const randomWord = (): string => randomBytes(16).toString('hex');
/**
 * Names one end of a TCP connection. A listener on all addresses sees IPv4 addresses as mapped ones, so that
 * prefix is removed.
 */
const endOf = (address = '', port = 0): string => `${address.replace(/^::ffff:/, '')}:${port}`;

/** The data plane's end of the channel. */
export class SocketReceiver {
  /**
   * The text that offers the channel: its name, the secret, and this side's address on the TLS connection.
   */
  readonly offer: string;
  readonly #secret = randomWord();
  #listener: number | undefined;
  #channel: number | undefined = undefined;

  private constructor({ localAddress, localPort }: Socket) {
    const name = randomWord();
    this.#listener = listenAtName(NAME_PREFIX + name);
    this.offer = `${OFFER}${name} ${this.#secret} ${endOf(localAddress, localPort)}`;
  }

  /**
   * Starts to listen for a channel. Returns undefined if the connection leaves this host, or this process
   * cannot receive sockets.
   */
  static beside(connection: Socket): SocketReceiver | undefined {
    const { localAddress, remoteAddress = '' } = connection;
    if (localAddress !== remoteAddress && !remoteAddress.startsWith('127.')) return undefined;
    try {
      return new SocketReceiver(connection);
    } catch {
      return undefined;
    }
  }

  get isListening(): boolean {
    return this.#listener !== undefined;
  }

  get isConnected(): boolean {
    return this.#channel !== undefined;
  }

  /**
   * Accepts the connection that has sent the secret, if any, and stops listening (HK1). Call this when the
   * worker has responded to the offer.
   */
  accept(): void {
    if (this.#listener === undefined) return;
    for (const channel of acceptWaiting(this.#listener)) {
      const onGreeting = (text: string, fd: number | undefined): void => {
        if (fd !== undefined) closeSync(fd);
        if (text === this.#secret) this.#channel ??= channel;
      };
      readMessages(channel, onGreeting, 1);
      if (this.#channel !== channel) closeSync(channel);
    }
    closeSync(this.#listener);
    this.#listener = undefined;
  }

  /**
   * Returns the sockets that have arrived, by the number of their stream. A value is undefined if the kernel
   * has dropped the descriptor, for example because this process has none left.
   */
  take(): Map<number, HandedSocket | undefined> {
    const sockets = new Map<number, HandedSocket | undefined>();
    if (this.#channel === undefined) return sockets;
    readMessages(this.#channel, (text, fd) => {
      const [stream, kind] = text.split(' ');
      sockets.set(Number(stream), fd === undefined ? undefined : { fd, isTcp: kind === 'tcp' });
    });
    return sockets;
  }

  /** Closes the channel. The kernel then closes the sockets in unread messages. */
  close(): void {
    for (const fd of [this.#listener, this.#channel]) if (fd !== undefined) closeSync(fd);
    this.#listener = undefined;
    this.#channel = undefined;
  }
}

/** The worker's end of the channel. */
export class SocketSender {
  #channel: number | undefined = undefined;

  /**
   * Connects to the channel that an offer names, and sends its secret.
   * @param connection the TLS connection on which the offer arrived
   */
  connect(offer: string, connection: Socket): void {
    const [name = '', secret = '', origin] = offer.slice(OFFER.length).split(' ');
    // The worker must see the same address for the data plane as the offer states. Otherwise a proxy or a
    // tunnel is between them. The data plane may then be on another host, and a stranger may listen at the
    // channel's name on this one.
    if (origin !== endOf(connection.remoteAddress, connection.remotePort)) return;
    try {
      this.#channel ??= connectToName(NAME_PREFIX + name);
      sendMessage(this.#channel, secret);
    } catch {
      // The data plane finds no channel, and its streams are relayed.
    }
  }

  /** Sends a copy of the socket for the stream with this number. Returns whether that has succeeded. */
  send(stream: number, { fd, isTcp }: HandedSocket): boolean {
    return (
      this.#channel !== undefined && sendMessage(this.#channel, `${stream} ${isTcp ? 'tcp' : 'unix'}`, fd)
    );
  }

  close(): void {
    if (this.#channel !== undefined) closeSync(this.#channel);
    this.#channel = undefined;
  }
}
