/**
 * The global `Response` of a function. A response of a string or of bytes is sent without Node's object and
 * its stream.
 */
import { types } from 'node:util';
import { nodeClasses } from '../node-classes.ts';
import { Buffer } from '../node-globals.ts';
import { withNodeGlobals } from '../undici.ts';
import { HeaderList, type Pair } from './header-list.ts';
import { headersOf, initForNode, listFrom } from './headers.ts';
import { BODY_METHODS, defineMembers, setState, STATE, type State } from './members.ts';

type WholeBody = string | Uint8Array;

export interface WholeResponse {
  readonly status: number;
  /** As the iterator of its headers has them. */
  readonly fields: readonly Pair[];
  readonly body: WholeBody;
}

interface Parts {
  readonly status: number;
  readonly statusText: string;
  readonly list: HeaderList;
  body: WholeBody | null;
}

export const SWITCHING_PROTOCOLS = 101;

/** https://fetch.spec.whatwg.org/#null-body-status */
const WITHOUT_BODY = new Set([204, 205, 304]);
/** The members that are read to send a response. */
const READ = ['status', 'headers', 'body', 'url'];
const STATUS_TEXT = /^[ -~]*$/;

class ResponseState implements State<Response> {
  /** Undefined: Node has created the response. */
  readonly #parts: Parts | undefined;
  #real: Response | undefined;
  #headers: Headers | undefined;
  #isSent = false;

  constructor(parts: Parts | undefined, real?: Response) {
    this.#parts = parts;
    this.#real = real;
    if (parts !== undefined) parts.list.owner = this;
  }

  real(): Response {
    if (this.#real !== undefined) return this.#real;
    const { body, status, statusText, list } = this.#parts as Parts;
    const { Response } = nodeClasses();
    const real = withNodeGlobals(() => new Response(body, { status, statusText }));
    this.#real = real;
    // The list has the type of the body, unless the function has deleted it.
    real.headers.delete('content-type');
    list.moveTo(real.headers);
    if (this.#isSent) void real.arrayBuffer();
    return real;
  }

  get type(): string {
    return this.#real?.type ?? 'default';
  }

  get url(): string {
    return this.#real?.url ?? '';
  }

  get redirected(): boolean {
    return this.#real?.redirected ?? false;
  }

  get status(): number {
    return (this.#parts ?? this.real()).status;
  }

  get ok(): boolean {
    return this.status >= 200 && this.status <= 299;
  }

  get statusText(): string {
    return (this.#parts ?? this.real()).statusText;
  }

  get headers(): Headers {
    this.#headers ??= headersOf(this.#parts?.list ?? new HeaderList(this.real().headers));
    return this.#headers;
  }

  get body(): Response['body'] {
    return this.#parts?.body === null ? null : this.real().body;
  }

  get bodyUsed(): boolean {
    return this.#real?.bodyUsed ?? this.#isSent;
  }

  clone(): Response {
    const copy = this.real().clone();
    return responseOf(this.status === SWITCHING_PROTOCOLS ? asUpgrade(copy) : copy);
  }

  takeWhole(): WholeResponse | undefined {
    if (this.#real !== undefined || this.#isSent) return undefined;
    const { status, list, body } = this.#parts as Parts;
    // Only the bytes tell whether the header belongs to this body.
    if (body === null || list.hasKey('content-encoding')) return undefined;
    this.#isSent = true;
    return { status, fields: list.sorted(), body };
  }
}

/** @returns undefined: only Node's class can convert or reject these options */
function partsOf(init: unknown, hasBody: boolean): Parts | undefined {
  if (init !== undefined && (typeof init !== 'object' || init === null)) return undefined;
  const { status = 200, statusText = '', headers } = (init ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof status !== 'number' || !Number.isInteger(status) || status < 200 || status > 599)
    return undefined;
  if (hasBody && WITHOUT_BODY.has(status)) return undefined;
  if (typeof statusText !== 'string' || !STATUS_TEXT.test(statusText)) return undefined;
  const list = listFrom(headers);
  return list && { status, statusText, list, body: null };
}

function withText(parts: Parts, text: string, type: string): ResponseState {
  parts.body = text;
  if (!parts.list.hasKey('content-type')) parts.list.add('content-type', type);
  return new ResponseState(parts);
}

/** Versions of Node differ in their handling of shared, resizable and detached buffers. */
function isPlainBytes(body: unknown): body is Uint8Array {
  if (!types.isUint8Array(body) || body.length === 0) return false;
  // Node 20 has `resizable`, but TypeScript declares it together with `transfer`, which Node 20 lacks.
  return types.isArrayBuffer(body.buffer) && !(body.buffer as { resizable?: boolean }).resizable;
}

/** Node's constructor refuses the status of a WebSocket's upgrade, so that is set afterwards. */
export function asUpgrade(real: Response): Response {
  return Object.defineProperty(real, 'status', { value: SWITCHING_PROTOCOLS });
}

/** As in Deno, an upgrade can be constructed, because middleware copies a response to change it. */
function construct(...given: [body: unknown, init: unknown]): Response {
  const { Response } = nodeClasses();
  const [body, init] = given as ConstructorParameters<typeof Response>;
  if (body !== null || init?.status !== SWITCHING_PROTOCOLS) return new Response(body, init);
  const { headers = {}, statusText = '' } = init;
  return asUpgrade(new Response(null, { headers, statusText }));
}

function stateFrom(body: unknown, init: unknown): ResponseState {
  const isWhole = body === null || typeof body === 'string' || isPlainBytes(body);
  const parts = isWhole ? partsOf(init, body !== null) : undefined;
  if (parts === undefined) return new ResponseState(undefined, construct(body, initForNode(init)));
  if (typeof body === 'string') return withText(parts, body, 'text/plain;charset=UTF-8');
  // The function may change its bytes later.
  if (body !== null) parts.body = Buffer.from(body as Uint8Array);
  return new ResponseState(parts);
}

class Deferred {
  declare readonly [STATE]: ResponseState;

  constructor(body: unknown = null, init?: unknown) {
    setState(this, body instanceof ResponseState ? body : stateFrom(body, init));
  }

  static error(): Response {
    return responseOf(nodeClasses().Response.error());
  }

  static json(...given: Parameters<typeof globalThis.Response.json>): Response {
    const [data, init] = given;
    const parts = partsOf(init, true);
    const text = parts && (JSON.stringify(data) as string | undefined);
    if (parts !== undefined && text !== undefined)
      return new Deferred(withText(parts, text, 'application/json')) as unknown as Response;
    if (init !== undefined) given[1] = initForNode(init) as ResponseInit;
    return responseOf(nodeClasses().Response.json(...given));
  }

  static redirect(...given: Parameters<typeof globalThis.Response.redirect>): Response {
    return responseOf(nodeClasses().Response.redirect(...given));
  }
}

const stateOf = (value: unknown): ResponseState | undefined =>
  value instanceof Deferred ? value[STATE] : undefined;

defineMembers(Deferred, {
  name: 'Response',
  states: ResponseState,
  stateOf,
  getters: ['type', 'url', 'redirected', 'status', 'ok', 'statusText', 'headers', 'body', 'bodyUsed'],
  methods: ['clone', ...BODY_METHODS],
});
for (const name of ['error', 'json', 'redirect']) Object.defineProperty(Deferred, name, { enumerable: true });

export const DeferredResponse = Deferred as unknown as typeof globalThis.Response;

export function responseOf(real: Response): Response {
  return new Deferred(new ResponseState(undefined, real)) as unknown as Response;
}

/** Node's object for a deferred response. Any other value is returned as it is. */
export function responseForNode(value: unknown): unknown {
  return stateOf(value)?.real() ?? value;
}

// oxlint-disable-next-line typescript/unbound-method
const getterOf = (key: string): unknown => Object.getOwnPropertyDescriptor(Deferred.prototype, key)?.get;
const OWN_GETTERS = READ.map(getterOf);

/**
 * Marks the body as used.
 * @returns undefined if the response must be read through its members, which a function may have overridden
 */
export function takeWhole(response: Response): WholeResponse | undefined {
  const isPlain =
    Object.getPrototypeOf(response) === Deferred.prototype &&
    READ.every((key, at) => !Object.hasOwn(response, key) && getterOf(key) === OWN_GETTERS[at]);
  return isPlain ? stateOf(response)?.takeWhole() : undefined;
}
