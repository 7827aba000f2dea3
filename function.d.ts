/**
 * What a function's module may use: `import type { Context, Handler } from 'baton'`. `Request` and `Response` are those of Node or of the
 * browser's library, whichever the project has.
 */

/** The function's variables. */
export type Env = Readonly<Record<string, string>>;

export interface Context {
  readonly function: string;
  readonly sandbox: string;
  /** Of the function, when its revision was made. */
  readonly generation: number;
  /** The caller's `x-call-id`, or a new one. It is in the answer and in the platform's log. */
  readonly callId: string;
  /** For work that goes on after the response. */
  waitUntil(work: Promise<unknown>): void;
  /** As in Deno: return the `response`, and the `socket` opens. */
  upgradeWebSocket(
    request: Request,
    options?: {
      /** One of those that the caller offers. */
      readonly protocol?: string;
    },
  ): { readonly socket: Socket; readonly response: Response };
}

/** `export default { fetch } satisfies Handler`, or a function alone. It returns a `Response`, or what makes one (docs/reference/function-keys.md). */
export type Handler =
  | ((request: Request, env: Env, context: Context) => unknown)
  | { fetch(request: Request, env: Env, context: Context): unknown };

/** The standard `WebSocket`, which not every version of Node's types has. */
export interface Socket extends EventTarget {
  readonly url: string;
  readonly protocol: string;
  readonly extensions: string;
  /** 0: connecting, 1: open, 2: closing, 3: closed. */
  readonly readyState: number;
  readonly bufferedAmount: number;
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
