/**
 * One request of a caller's HTTP/1 connection. caller-connection.ts creates it, and the role sees it as an
 * `InboundRequest` (ports/http-front.ts). Requests may be pipelined, so it stores its response until the
 * connection calls `send`. h2-inbound.ts is its counterpart for HTTP/2.
 *
 *   IN1  `onGone` fires at most once, and never after the response has ended.
 *   IN2  The request body ends in exactly one `end` or `fail`, unless it is cancelled.
 */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { Answer, type AnswerChannel } from './answer.ts';
import type { CallerTunnel } from './caller-tunnel.ts';
import { fieldLine, interimHead } from '../common/h1-fields.ts';
import type { RequestHead } from './h1-request-head.ts';
import type { Upload } from './upload.ts';

/**
 * The part of the connection (caller-connection.ts) that a request uses. The request calls the `on…` methods
 * to report the events that their comments describe.
 */
export interface Carrier extends AnswerChannel {
  readonly isEncrypted: boolean;
  readonly remoteAddress: string;
  /** The request has its response, which is sent after all earlier ones. */
  onAnswer(inbound: Inbound): void;
  /** The request has an interim (1xx) response to send. */
  onInterim(inbound: Inbound): void;
  /** The response that changes the protocol is next, so the tunnel takes over the connection. */
  onSwitch(inbound: Inbound, tunnel: CallerTunnel): void;
}

export class Inbound implements InboundRequest {
  readonly #head: RequestHead;
  readonly #carrier: Carrier;
  /** The request's body, if it has one. */
  readonly upload: Upload | undefined;
  /**
   * The tunnel that will carry the connection's bytes, if the request asks to change to another protocol,
   * such as WebSocket.
   */
  readonly tunnel: CallerTunnel | undefined;
  /** Whether the request has been passed to the role. */
  isBegun = false;
  /** The response, once the role has given one other than 101. */
  answer: Answer | undefined = undefined;
  #isAnswered = false;
  /** The interim responses that are not sent yet. */
  #interim = '';
  #onGone: ((how: 'left' | 'stalled') => void) | undefined = undefined;
  /**
   * How the caller has gone, if it has: it has `left`, or it has `stalled` in the middle of the request's
   * body.
   */
  #gone: 'left' | 'stalled' | undefined = undefined;

  constructor(head: RequestHead, carrier: Carrier, upload?: Upload, tunnel?: CallerTunnel) {
    this.#head = head;
    this.#carrier = carrier;
    this.upload = upload;
    this.tunnel = tunnel;
  }

  get protocol(): InboundRequest['protocol'] {
    return this.#head.isHttp10 ? 'HTTP/1.0' : undefined;
  }

  get method(): string {
    return this.#head.method;
  }

  get target(): string {
    return this.#head.target;
  }

  get host(): string {
    return this.#head.host;
  }

  get headers(): HeaderList {
    return this.#head.headers;
  }

  get body(): ByteSource | undefined {
    return (this.upload ?? this.tunnel)?.body;
  }

  get contentLength(): number | undefined {
    return this.#head.contentLength;
  }

  get upgrade(): string | undefined {
    return this.#head.upgrade;
  }

  get remoteAddress(): string {
    return this.#carrier.remoteAddress;
  }

  get isEncrypted(): boolean {
    return this.#carrier.isEncrypted;
  }

  get isStalled(): boolean {
    return this.#gone === 'stalled';
  }

  onGone(handler: (how: 'left' | 'stalled') => void): void {
    this.#onGone = handler;
    if (this.#gone !== undefined) handler(this.#gone);
  }

  /**
   * Queues an interim response. HTTP/1.0 has none (RFC 9110, section 15.2). They are also dropped while too
   * many wait for a slow caller.
   */
  inform(status: number, headers: HeaderList): void {
    if (this.#isAnswered || this.#head.isHttp10 || this.#interim.length > limits.requestHeaderBytes) return;
    this.#interim += interimHead(status, headers);
    this.#carrier.onInterim(this);
  }

  respond(status: number, headers: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    assert(!this.#isAnswered, 'a request is answered once');
    this.#isAnswered = true;
    const source = body instanceof Uint8Array ? undefined : body;
    if (this.#gone === 'left') return source?.cancel();
    if (status === 101) {
      const { upgrade } = this.#head;
      assert(upgrade !== undefined && source !== undefined, 'only a caller that asks for it gets a tunnel');
      const own = `${fieldLine('upgrade', upgrade)}connection: upgrade\r\n`;
      this.tunnel?.accept(interimHead(status, headers, own), source, upgrade);
    } else this.answer = new Answer(this.#carrier, status, headers, body);
    this.#carrier.onAnswer(this);
  }

  /**
   * Sends the responses that are ready. The connection calls this when all earlier requests have had theirs.
   */
  send(): void {
    if (this.#interim !== '') {
      this.#carrier.outbox.add(this.#interim);
      this.#carrier.outbox.send();
      this.#interim = '';
    }
    if (this.tunnel?.isAccepted === true) this.#carrier.onSwitch(this, this.tunnel);
    else this.answer?.begin(this.#head.method, this.#head.isHttp10);
  }

  abort(): void {
    if (this.tunnel?.isOpen === true) this.tunnel.breakOff();
    else this.#carrier.breakOff();
  }

  /**
   * Reports that the caller has left or stalled (IN1). The role's `onGone` handler is called before the
   * request's body fails. Otherwise the body's reader would take that failure for one of the sandbox.
   */
  leave(how: 'left' | 'stalled', error: Error): void {
    if (this.#gone === undefined) {
      this.#gone = how;
      (this.answer ?? this.tunnel)?.cancel();
      this.#onGone?.(how);
    }
    (this.upload ?? this.tunnel)?.body.fail(error);
  }
}
