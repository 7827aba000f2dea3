/** The data plane's listener, as the role sees it. */
import type { ByteSource } from './byte-stream.ts';

/** Names in lower case, in arrival order; repeated names stay repeated. */
export type HeaderList = readonly (readonly [name: string, value: string])[];

/**
 * `too-large`: its body has exceeded the function's `maxBody`. Listeners do not report that; the data plane's
 * gate does.
 */
export type Gone = 'left' | 'stalled' | 'too-large';

export interface InboundRequest {
  /** Undefined: HTTP/1.1, or it has no connection. */
  readonly protocol?: 'HTTP/1.0' | 'HTTP/2' | undefined;
  readonly method: string;
  /** Origin form: path and query, as received. */
  readonly target: string;
  /** Authority from Host or :authority, lower case, without port; empty when there is none. */
  readonly host: string;
  readonly headers: HeaderList;
  /** Undefined when the request has none. Starting it answers an `Expect: 100-continue`. */
  readonly body: ByteSource | undefined;
  readonly contentLength: number | undefined;
  /**
   * The protocol that the caller asks to change to, such as `websocket`. `body` is then what it sends once
   * the answer is 101.
   */
  readonly upgrade?: string | undefined;
  /** It came over HTTP/2, and the sandbox must be called by that too: its status is in the trailers. */
  readonly isGrpc?: boolean | undefined;
  readonly remoteAddress: string;
  /** It came over TLS. */
  readonly isEncrypted: boolean;
  /**
   * Called once if the response cannot be ended any more: the caller `left`, or its body `stalled` or is
   * `too-large`, in which case it may still be answered.
   */
  onGone(handler: (how: Gone) => void): void;
  /** Sends an interim answer, such as 103, before the answer. */
  inform?(status: number, headers: HeaderList): void;
  /**
   * Sends the head and streams the body; once. The front frames the message: of the framing headers only
   * content-length is taken from `headers`. A body that fails midway ends in {@link InboundRequest.abort}.
   */
  respond(status: number, headers: HeaderList, body: ByteSource | Uint8Array | undefined): void;
  /**
   * Breaks the connection off: the only honest end for a response whose source failed midway. A WebSocket is
   * closed with 1001.
   */
  abort(): void;
}

export interface HttpFront {
  /** @throws BatonError `io` when the port is taken; the hint names the setting */
  listen(
    address: { host: string; port: number },
    handler: (request: InboundRequest) => void,
  ): Promise<{ port: number }>;
  /** `close` gives no grace to the requests that run now. @returns a test of whether they have all ended */
  markRunning?(): () => boolean;
  /** Stops accepting, lets what runs finish for `graceMs`, then breaks it off. */
  close(graceMs: number): Promise<void>;
}
