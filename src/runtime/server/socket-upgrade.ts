/**
 * Requests to a function for a WebSocket. Loaded with the first of them, so that sandboxes boot without the
 * package.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { WebSocketServer, type WebSocket } from 'ws';
import { limits } from '../../lib/limits.ts';
import { bindEvents, holdCall } from '../current-call.ts';
import { setImmediate } from '../node-globals.ts';
import { webClasses } from '../web-classes.ts';
import { FunctionSocket } from './function-socket.ts';

const GOING_AWAY = 1001;

const open = new Set<WebSocket>();

/** The sandbox ends. */
export async function closeSockets(): Promise<void> {
  const closed = Array.from(open, (socket) => new Promise((resolve) => socket.once('close', resolve)));
  for (const socket of open) socket.close(GOING_AWAY);
  await Promise.all(closed);
}

interface UpgradeOptions {
  /** One of those that the caller offers. */
  readonly protocol?: string;
}

export class SocketUpgrade {
  readonly #incoming: IncomingMessage;
  readonly #head: Buffer;
  readonly #complain: (error: unknown) => void;
  #given: { readonly socket: FunctionSocket; readonly response: Response } | undefined;
  #protocol: string | false = false;

  /**
   * @param head what has come behind the request
   * @param complain gets what the function's listeners throw
   */
  constructor(incoming: IncomingMessage, head: Buffer, complain: (error: unknown) => void) {
    this.#incoming = incoming;
    this.#head = head;
    this.#complain = complain;
  }

  /** For the function's context. */
  readonly upgradeWebSocket = (
    request: Request,
    { protocol }: UpgradeOptions = {},
  ): { readonly socket: FunctionSocket; readonly response: Response } => {
    const { upgrade, 'sec-websocket-protocol': offered = '' } = this.#incoming.headers;
    if (upgrade?.toLowerCase() !== 'websocket')
      throw new TypeError(`the caller requested an upgrade to ${upgrade}, not to WebSocket`);
    if (this.#given !== undefined) throw new TypeError('this request was already upgraded');
    if (protocol !== undefined) {
      const protocols = offered.split(',').map((each) => each.trim());
      if (!protocols.includes(protocol))
        throw new TypeError(`the caller does not offer the protocol ${protocol}`);
      this.#protocol = protocol;
    }
    const response = new (webClasses().Response)(null);
    // Its constructor refuses the status.
    Object.defineProperty(response, 'status', { value: 101 });
    this.#given = {
      socket: new FunctionSocket(request.url.replace(/^http/, 'ws'), this.#complain),
      response,
    };
    return this.#given;
  };

  /** @returns whether the function's answer is the WebSocket, which has the connection then */
  accept(answer: unknown, response: ServerResponse): boolean {
    if (this.#given === undefined || answer !== this.#given.response) return false;
    const { socket } = this.#given;
    const connection = this.#incoming.socket;
    response.detachSocket(connection);
    // Whatever lives as long as the call ends with the connection.
    connection.once('close', () => response.emit('close'));
    const server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: limits.webSocketMessageBytes,
      handleProtocols: () => this.#protocol,
    });
    let isOpen = false;
    server.handleUpgrade(this.#incoming, connection, this.#head, (opened) => {
      isOpen = true;
      bindEvents(opened);
      open.add(opened);
      const release = holdCall();
      opened.once('close', () => setImmediate(release));
      opened.once('close', () => open.delete(opened));
      socket.attach(opened);
    });
    if (!isOpen) socket.refuse(new Error('the caller disconnected, or its WebSocket handshake is malformed'));
    return true;
  }
}
