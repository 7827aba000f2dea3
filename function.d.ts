/**
 * Types for JavaScript and TypeScript functions: `import type { Context, Handler } from 'baton'`.
 * `Request` and `Response` come from your project's Node or DOM types.
 */

/** The function's environment variables: the second argument of a handler. */
export type Env = Readonly<Record<string, string>>;

/** Request context: the third argument of a handler, usually named `ctx`. */
export interface Context {
  /** The function's name. */
  readonly function: string;
  /** The ID of the sandbox (the instance of the function) that handles this request. */
  readonly sandbox: string;
  /** The function's generation at the time this revision was created. */
  readonly generation: number;
  /**
   * The request's `x-call-id` header, generated if the caller sent none. It also appears in the response and
   * in baton's logs. For an asynchronous call it is the call's id, and the same in every attempt.
   */
  readonly callId: string;
  /**
   * The attempt of an asynchronous call, from 1, as in the `x-baton-attempt` header. Undefined: the call is
   * synchronous.
   */
  readonly attempt: number | undefined;
  /**
   * The caller that baton has authenticated, from the `x-baton-caller` header. `name` is the calling
   * function, the API token of `baton invoke`, the key's name, or the JWT's subject. Undefined: an anonymous
   * caller of a public function.
   */
  readonly caller: { readonly kind: 'function' | 'token' | 'key' | 'jwt'; readonly name: string } | undefined;
  /**
   * Registers background work that continues after the response. A graceful shutdown of the sandbox waits for
   * it until the grace period ends. A rejection is written to the function's log.
   */
  waitUntil(work: Promise<unknown>): void;
  /**
   * Accepts a WebSocket upgrade, like `Deno.upgradeWebSocket`. The `socket` opens once the handler returns
   * the `response`, or another with status 101, such as a middleware's copy. Its headers are sent.
   * @throws TypeError if the request is not a WebSocket upgrade
   */
  upgradeWebSocket(
    request: Request,
    options?: {
      /** The subprotocol to use. It must be one that the caller offered in `Sec-WebSocket-Protocol`. */
      readonly protocol?: string;
    },
  ): { readonly socket: Socket; readonly response: Response };
}

/**
 * The default export of a function's module: an object with a `fetch` method, or a plain function. It returns
 * a `Response`, a string, bytes, a stream, or an object to send as JSON, or a promise of one of these.
 *
 * @typeParam Variables the type of `env`, such as an interface with the names of the function's variables
 * @example
 * export default { fetch: (request, env, ctx) => new Response('hello') } satisfies Handler;
 */
export type Handler<Variables = Env> =
  | ((request: Request, env: Variables, context: Context) => unknown)
  | {
      fetch(request: Request, env: Variables, context: Context): unknown;
      scheduled?(controller: ScheduledController, env: Variables, context: Context): unknown;
    };

/** The first argument of `scheduled`, which handles the ticks of schedules that have no `path`. */
export interface ScheduledController {
  readonly type: 'scheduled';
  /** The schedule's expression. Empty for `every`. */
  readonly cron: string;
  /** The planned time, in milliseconds since 1970. */
  readonly scheduledTime: number;
  /** If the handler fails after this, the call is not retried. */
  noRetry(): void;
}

/**
 * The type of the optional exports `beforeFreeze` and `afterResume`. The first runs before a sandbox is
 * paused, and in a template before it is cloned. The second runs after a resume, and in each clone, before
 * any request.
 *
 * @example
 * export const beforeFreeze: Hook = () => pool.end();
 */
export type Hook = () => unknown;

/** The standard `WebSocket` interface, declared here because some versions of Node's types lack it. */
export interface Socket extends EventTarget {
  readonly url: string;
  readonly protocol: string;
  readonly extensions: string;
  /** 0: connecting, 1: open, 2: closing, 3: closed. */
  readonly readyState: number;
  readonly bufferedAmount: number;
  /** The type of binary messages. As in Deno, the default is `arraybuffer`. */
  binaryType: 'blob' | 'arraybuffer';
  onopen: ((event: Event) => unknown) | null;
  onmessage: ((event: Event & { readonly data: string | ArrayBuffer | Blob }) => unknown) | null;
  onerror: ((event: Event) => unknown) | null;
  onclose: ((event: Event & Closing) => unknown) | null;
  send(data: string | ArrayBuffer | ArrayBufferView | Blob): void;
  close(code?: number, reason?: string): void;
}

interface Closing {
  readonly code: number;
  readonly reason: string;
  readonly wasClean: boolean;
}
