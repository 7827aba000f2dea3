/**
 * Requests to a function for a WebSocket. Loaded with the first of them, so that sandboxes boot without the
 * package.
 */
import { validateHeaderValue, type IncomingMessage, type ServerResponse } from 'node:http';
import { WebSocketServer, type WebSocket } from 'ws';
import { limits } from '../../lib/limits.ts';
import { isResponseLike, toResponse } from '../answer.ts';
import { bindEvents, holdCall } from '../current-call.ts';
import { asUpgrade, DeferredResponse, responseOf, SWITCHING_PROTOCOLS } from '../deferred/response.ts';
import { nodeClasses } from '../node-classes.ts';
import { setImmediate } from '../node-globals.ts';
import { webClasses } from '../web-classes.ts';
import { FunctionSocket } from './function-socket.ts';

const GOING_AWAY = 1001;
/** The handshake has its own headers for the connection, and it has no body. */
const NOT_SENT =
  /^(?:connection|keep-alive|upgrade|sec-websocket-.*|content-(?:encoding|length|type)|trailer|transfer-encoding)$/;

const open = new Set<WebSocket>();

/** The sandbox ends. */
export async function closeSockets(): Promise<void> {
  const closed = Array.from(open, (socket) => new Promise((resolve) => socket.once('close', resolve)));
  for (const socket of open) socket.close(GOING_AWAY);
  await Promise.all(closed);
}

function isUpgrade(answer: unknown): boolean {
  const isObject = typeof answer === 'object' && answer !== null;
  return isObject && isResponseLike(answer) && answer.status === SWITCHING_PROTOCOLS;
}

function headerLines(headers: Headers): readonly string[] {
  const sent = [...headers].filter(([name]) => !NOT_SENT.test(name));
  for (const [name, value] of sent) validateHeaderValue(name, value);
  return sent.map(([name, value]) => `${name}: ${value}`);
}

interface UpgradeOptions {
  /** One of those that the caller offers. */
  readonly protocol?: string;
}

export class SocketUpgrade {
  readonly #incoming: IncomingMessage;
  readonly #head: Buffer;
  readonly #complain: (error: unknown) => void;
  #socket: FunctionSocket | undefined;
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
    if (this.#socket !== undefined) throw new TypeError('this request was already upgraded');
    if (protocol !== undefined) {
      const protocols = offered.split(',').map((each) => each.trim());
      if (!protocols.includes(protocol))
        throw new TypeError(`the caller does not offer the protocol ${protocol}`);
      this.#protocol = protocol;
    }
    const real = asUpgrade(new (nodeClasses().Response)(null));
    const response = webClasses().Response === DeferredResponse ? responseOf(real) : real;
    this.#socket = new FunctionSocket(request.url.replace(/^http/, 'ws'), this.#complain);
    return { socket: this.#socket, response };
  };

  /**
   * Any response with status 101 is the upgrade, because middleware may have copied it.
   * @returns whether it is, and the WebSocket has the connection
   * @throws TypeError for a header that cannot be sent
   */
  accept(answer: unknown, response: ServerResponse): boolean {
    const socket = this.#socket;
    if (socket === undefined || !isUpgrade(answer)) return false;
    const lines = headerLines(toResponse(answer).headers);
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
    server.once('headers', (handshake) => handshake.push(...lines));
    // ws writes the head and text messages as strings. Headers are Latin-1.
    connection.setDefaultEncoding('latin1');
    let isOpen = false;
    server.handleUpgrade(this.#incoming, connection, this.#head, (opened) => {
      isOpen = true;
      connection.setDefaultEncoding('utf8');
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
