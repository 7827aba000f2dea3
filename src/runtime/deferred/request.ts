/**
 * The global `Request` of a function. A caller's request has no signal, stream or object of Node's class
 * until the function needs one.
 */
import type { CallerRequest } from '../server/caller-request.ts';
import { nodeClasses } from '../node-classes.ts';
import { Buffer } from '../node-globals.ts';
import { HeaderList } from './header-list.ts';
import { headersOf, initForNode } from './headers.ts';
import { BODY_METHODS, defineMembers, setState, STATE, type State } from './members.ts';

/** Node removes a byte order mark, and its decoder then removes a second one. */
function textOf(bytes: Buffer): string {
  const text = bytes.toString();
  return text.startsWith('\ufeff') ? text.replace(/^\ufeff{1,2}/, '') : text;
}

const jsonOf = (bytes: Buffer): unknown => JSON.parse(textOf(bytes));
const copyOf = (bytes: Buffer): ArrayBuffer => new Uint8Array(bytes).buffer;

class RequestState implements State<Request> {
  /** Undefined: Node has created the request. */
  readonly #caller: CallerRequest | undefined;
  #real: Request | undefined;
  #list: HeaderList | undefined;
  #headers: Headers | undefined;
  #isRead = false;

  constructor(caller: CallerRequest | undefined, real?: Request) {
    this.#caller = caller;
    this.#real = real;
  }

  real(): Request {
    if (this.#real !== undefined) return this.#real;
    const caller = this.#caller as CallerRequest;
    const real = caller.build();
    this.#real = real;
    if (this.#list === undefined) caller.eachHeader((name, value) => real.headers.append(name, value));
    else this.#list.moveTo(real.headers);
    if (this.#isRead) void real.arrayBuffer();
    return real;
  }

  get method(): string {
    return (this.#caller ?? this.real()).method;
  }

  get url(): string {
    return (this.#caller ?? this.real()).url;
  }

  get headers(): Headers {
    if (this.#headers !== undefined) return this.#headers;
    const list = new HeaderList(this.#real?.headers);
    if (this.#real === undefined) this.#caller?.eachHeader((name, value) => list.add(name, value));
    list.owner = this;
    this.#list = list;
    this.#headers = headersOf(list);
    return this.#headers;
  }

  get body(): Request['body'] {
    return this.#caller !== undefined && this.#caller.body === undefined ? null : this.real().body;
  }

  get bodyUsed(): boolean {
    return this.#real?.bodyUsed ?? this.#isRead;
  }

  clone(): Request {
    return new Deferred(new RequestState(undefined, this.real().clone())) as unknown as Request;
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.#read()?.then(copyOf) ?? this.real().arrayBuffer();
  }

  text(): Promise<string> {
    return this.#read()?.then(textOf) ?? this.real().text();
  }

  json(): Promise<unknown> {
    return this.#read()?.then(jsonOf) ?? this.real().json();
  }

  /** @returns undefined: Node's object has the body, or rejects a second read */
  #read(): Promise<Buffer> | undefined {
    if (this.#real !== undefined || this.#isRead) return undefined;
    const body = this.#caller?.body;
    this.#isRead = body !== undefined;
    return body?.bytes() ?? Promise.resolve(Buffer.alloc(0));
  }
}

class Deferred {
  declare readonly [STATE]: RequestState;

  constructor(...given: unknown[]) {
    const [input] = given;
    setState(this, input instanceof RequestState ? input : new RequestState(undefined, construct(given)));
  }
}

function construct(given: readonly unknown[]): Request {
  const converted = given.map((value, at) => (at === 0 ? requestForNode(value) : initForNode(value)));
  return new (nodeClasses().Request)(...(converted as ConstructorParameters<typeof globalThis.Request>));
}

const stateOf = (value: unknown): RequestState | undefined =>
  value instanceof Deferred ? value[STATE] : undefined;

const GETTERS =
  'method url headers destination referrer referrerPolicy mode credentials cache redirect integrity keepalive ' +
  'isReloadNavigation isHistoryNavigation signal body bodyUsed duplex';

defineMembers(Deferred, {
  name: 'Request',
  states: RequestState,
  stateOf,
  getters: GETTERS.split(' '),
  methods: ['clone', ...BODY_METHODS],
});

export const DeferredRequest = Deferred as unknown as typeof globalThis.Request;

export function requestOf(caller: CallerRequest): Request {
  return new Deferred(new RequestState(caller)) as unknown as Request;
}

/** Node's object for a deferred request. Any other value is returned as it is. */
export function requestForNode(value: unknown): unknown {
  return stateOf(value)?.real() ?? value;
}
