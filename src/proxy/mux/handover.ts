/**
 * The unix socket beside a multiplexed connection, over which a worker hands a data plane of its host connected sockets to sandboxes (ADR 87).
 *
 *   HK1  the channel belongs to one TLS connection. The data plane listens before it sends the name, and accepts only the connection that
 *        repeats the secret of its offer;
 *   HK2  the channel carries no requests. The worker sends a socket only for a stream that asks for one, after the checks of every stream;
 *   HK3  a socket is sent before its stream's accept frame, and the channel is read before the frames. Without a message, the stream is relayed.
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

/** The texts of open frames begin with these. No sandbox id has a space. */
export const OFFER = 'channel ';
export const DIRECT = 'direct ';

const NAME_PREFIX = 'baton-handover-';

export interface HandedSocket {
  readonly fd: number;
  readonly isTcp: boolean;
}

const randomWord = (): string => randomBytes(16).toString('hex');
/** A listener on all addresses sees those of IPv4 as mapped ones. */
const endOf = (address = '', port = 0): string => `${address.replace(/^::ffff:/, '')}:${port}`;

/** The data plane's end. */
export class SocketReceiver {
  readonly offer: string;
  readonly #secret = randomWord();
  #listener: number | undefined;
  #channel: number | undefined = undefined;

  private constructor({ localAddress, localPort }: Socket) {
    const name = randomWord();
    this.#listener = listenAtName(NAME_PREFIX + name);
    this.offer = `${OFFER}${name} ${this.#secret} ${endOf(localAddress, localPort)}`;
  }

  /** Undefined: the connection leaves this host, or this process cannot receive sockets. */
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

  /** Call it when the worker has responded to the offer. It stops listening. */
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

  /** The sockets that have arrived, by stream. Undefined: the kernel has dropped it, as when this process has no descriptor left. */
  take(): Map<number, HandedSocket | undefined> {
    const sockets = new Map<number, HandedSocket | undefined>();
    if (this.#channel === undefined) return sockets;
    readMessages(this.#channel, (text, fd) => {
      const [stream, kind] = text.split(' ');
      sockets.set(Number(stream), fd === undefined ? undefined : { fd, isTcp: kind === 'tcp' });
    });
    return sockets;
  }

  /** The kernel closes the sockets of unread messages. */
  close(): void {
    for (const fd of [this.#listener, this.#channel]) if (fd !== undefined) closeSync(fd);
    this.#listener = undefined;
    this.#channel = undefined;
  }
}

/** The worker's end. */
export class SocketSender {
  #channel: number | undefined = undefined;

  /** @param connection has brought the offer */
  connect(offer: string, connection: Socket): void {
    const [name = '', secret = '', origin] = offer.slice(OFFER.length).split(' ');
    // Behind a proxy or a tunnel, the data plane may be on another host, and a stranger may have the name on this one.
    if (origin !== endOf(connection.remoteAddress, connection.remotePort)) return;
    try {
      this.#channel ??= connectToName(NAME_PREFIX + name);
      sendMessage(this.#channel, secret);
    } catch {
      // The data plane finds no channel, and its streams are relayed.
    }
  }

  /** @returns whether the data plane gets a copy of the socket */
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
