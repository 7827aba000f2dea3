/**
 * The WebSocket that a function gets: the interface of the standard (https://websockets.spec.whatwg.org),
 * over one of the package `ws`.
 */
import type { WebSocket } from 'ws';
import { DOMException, Event, EventTarget } from '../node-globals.ts';
import { undici } from '../undici.ts';

type BinaryType = 'blob' | 'arraybuffer';
type Data = string | ArrayBuffer | NodeJS.ArrayBufferView | Blob;
type Handler = ((event: Event) => unknown) | null;
type Listener = ((event: Event) => unknown) | { handleEvent(event: Event): unknown };
type ListenerOptions = Parameters<EventTarget['addEventListener']>[2];

const EVENTS = ['open', 'message', 'error', 'close'] as const;
/** There was no closing handshake. */
const ABNORMAL = 1006;

/** Node has one from version 23 on. */
class CloseEvent extends Event {
  readonly code: number;
  readonly reason: string;
  readonly wasClean: boolean;

  constructor(code: number, reason: string) {
    super('close');
    this.code = code;
    this.reason = reason;
    this.wasClean = code !== ABNORMAL;
  }
}

export class FunctionSocket extends EventTarget {
  static readonly CONNECTING = 0;
  static readonly OPEN = 1;
  static readonly CLOSING = 2;
  static readonly CLOSED = 3;
  readonly CONNECTING = 0;
  readonly OPEN = 1;
  readonly CLOSING = 2;
  readonly CLOSED = 3;
  readonly url: string;
  onopen: Handler = null;
  onmessage: Handler = null;
  onerror: Handler = null;
  onclose: Handler = null;
  readonly #complain: (error: unknown) => void;
  readonly #guards = new WeakMap<Listener, (event: Event) => void>();
  /** As in Deno's servers. Browsers begin with `blob`. */
  #binaryType: BinaryType = 'arraybuffer';
  #socket: WebSocket | undefined;
  /** What it was closed with before it was open. */
  #closedWith: readonly [code: number | undefined, reason: string | undefined] | undefined;

  /** @param complain gets what a listener throws */
  constructor(url: string, complain: (error: unknown) => void) {
    super();
    this.url = url;
    this.#complain = complain;
    for (const type of EVENTS) this.addEventListener(type, (event) => this[`on${type}`]?.(event));
  }

  /** It is open. */
  attach(socket: WebSocket): void {
    this.#socket = socket;
    this.binaryType = this.#binaryType;
    const { MessageEvent } = undici();
    socket.on('message', (data, isBinary) => {
      this.dispatchEvent(
        new MessageEvent('message', { data: isBinary ? data : (data as Buffer).toString() }),
      );
    });
    socket.on('error', (error) => this.#fail(error));
    socket.on('close', (code, reason) => this.dispatchEvent(new CloseEvent(code, reason.toString())));
    if (this.#closedWith === undefined) this.dispatchEvent(new Event('open'));
    else socket.close(...this.#closedWith);
  }

  /** It will never be open. */
  refuse(error: Error): void {
    this.#closedWith = [undefined, undefined];
    this.#fail(error);
    this.dispatchEvent(new CloseEvent(ABNORMAL, ''));
  }

  #fail(error: Error): void {
    this.dispatchEvent(Object.assign(new Event('error'), { error, message: error.message }));
  }

  get readyState(): number {
    return this.#socket?.readyState ?? (this.#closedWith === undefined ? this.CONNECTING : this.CLOSED);
  }

  get protocol(): string {
    return this.#socket?.protocol ?? '';
  }

  get extensions(): string {
    return this.#socket?.extensions ?? '';
  }

  get bufferedAmount(): number {
    return this.#socket?.bufferedAmount ?? 0;
  }

  get binaryType(): BinaryType {
    return this.#binaryType;
  }

  set binaryType(type: BinaryType) {
    this.#binaryType = type;
    if (this.#socket !== undefined) Object.assign(this.#socket, { binaryType: type });
  }

  send(data: Data): void {
    if (this.readyState === this.CONNECTING)
      throw new DOMException('the WebSocket is not open yet: send in onopen, or later', 'InvalidStateError');
    this.#socket?.send(data);
  }

  close(code?: number, reason?: string): void {
    if (this.#socket === undefined) this.#closedWith ??= [code, reason];
    else this.#socket.close(code, reason);
  }

  /** What a listener throws would end the process otherwise, with all that it serves. */
  override addEventListener(type: string, listener: Listener, options?: ListenerOptions): void {
    let guard = this.#guards.get(listener);
    if (guard === undefined) {
      guard = (event) => void this.#call(listener, event);
      this.#guards.set(listener, guard);
    }
    super.addEventListener(type, guard, options);
  }

  override removeEventListener(type: string, listener: Listener, options?: ListenerOptions): void {
    const guard = this.#guards.get(listener);
    if (guard !== undefined) super.removeEventListener(type, guard, options);
  }

  async #call(listener: Listener, event: Event): Promise<void> {
    try {
      await (typeof listener === 'function' ? listener.call(this, event) : listener.handleEvent(event));
    } catch (error) {
      this.#complain(error);
    }
  }
}
