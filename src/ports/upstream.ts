/** The client that speaks to sandboxes and to peers; connections are never shared between sandboxes. */
import type { ConnectionCheck } from '../core/model/messages/condition.ts';
import type { SandboxAddress } from '../core/model/sandbox.ts';
import type { Uptime } from '../lib/uptime.ts';
import type { ByteSource } from './byte-stream.ts';
import type { HeaderList } from './http-front.ts';

/** A data plane's peer listener responds to it at once. */
export const PROBE_PATH = '/ping';

export interface UpstreamRequest {
  readonly address: SandboxAddress;
  readonly method: string;
  readonly target: string;
  /** Without framing and hop-by-hop headers: the client frames the message itself. */
  readonly headers: HeaderList;
  readonly body: ByteSource | undefined;
  readonly contentLength: number | undefined;
  /**
   * The protocol that the caller asks to change to. If the answer is 101, both bodies are its bytes, until
   * either side closes.
   */
  readonly upgrade?: string | undefined;
  /** Called by HTTP/2 with prior knowledge. */
  readonly isGrpc?: boolean | undefined;
  /**
   * From the request head written to the response head, without the time spent waiting for `body`; 0 is no
   * limit. A gRPC call may take as long as its caller wants: for it, this is how long the sandbox may not
   * even acknowledge what it is sent.
   */
  readonly headTimeoutMs: number;
  /**
   * When the exchange is given up (cancelled, timed out): how long the sandbox may take to finish the
   * request. The sandbox sees its caller's side close; the exchange is over when the sandbox closes too. 0:
   * destroyed at once. A gRPC call is over when the sandbox has read that it is cancelled.
   */
  readonly lingerMs: number;
  /**
   * With a linger: many servers close their side as soon as their caller's closes, while the request still
   * runs. Such a sandbox is not told that its caller has left before its answer begins, so that the end of
   * the request can be seen.
   */
  readonly hidesLeaving?: boolean;
  /**
   * It takes no connection that has been idle for more than a moment: the sandbox may be closing that one.
   */
  readonly avoidsIdle?: boolean;
}

/**
 * How it failed. `refused`: no connection, so the request provably never reached the sandbox. `unsent`: not
 * one byte was written, for another reason: a pooled connection had been closed, or this process ran out of
 * descriptors. `lost`: the sandbox may have seen the request. `timeout`: no response head in time.
 * `protocol`: it answered something that is not HTTP. `unsupported`: it does not speak HTTP/2, and has not
 * seen the request. `unreachable`: its host stopped responding, and may have seen the request. `recalled`:
 * not one byte was written, and its host is suspect.
 */
export type UpstreamFailure =
  'refused' | 'unsent' | 'lost' | 'timeout' | 'protocol' | 'unsupported' | 'unreachable' | 'recalled';

/**
 * The error of `lost` if a sound server may have caused it: before the first byte of the response, it closed
 * a reused connection. Or it left the request unread on a new one that follows reused ones. A worker process
 * that exits does both.
 */
export class ClosedByServer extends Error {
  readonly wasReused: boolean;

  constructor(cause: Error, wasReused: boolean) {
    super(cause.message, { cause });
    this.wasReused = wasReused;
  }
}

export interface UpstreamHandlers {
  /** An interim answer, such as 103. 100 is the client's own affair. */
  onInterim?(status: number, headers: HeaderList): void;
  /** The exchange outlasts `headTimeoutMs`, because its body is slow to arrive. May be called repeatedly. */
  onSlowBody?(): void;
  /**
   * The sandbox has sent more of the response body, or has reacted to {@link Exchange.abandon}.
   * @param mayBeOld the bytes may have waited in a buffer for a slow caller
   */
  onActivity?(mayBeOld?: boolean): void;
  /** Headers without framing other than content-length. */
  onResponse(status: number, headers: HeaderList, body: ByteSource): void;
  /** Before any response head; a failure after it goes to the body's sink. */
  onFailure(failure: UpstreamFailure, error: Error): void;
  /**
   * The exchange is over on the wire, whoever ended it: the slot may be given away. Once, and last.
   * `finished` false: the sandbox may still be at it.
   * @param limitsItself it is not finished, but the server responds to another request only when it has room
   *   for it
   */
  onDone(finished: boolean, limitsItself?: boolean): void;
}

export interface Exchange {
  /** The caller left: abort. Neither onResponse nor onFailure is called after it; onDone is. */
  cancel(): void;
  /**
   * Like `cancel`, without a linger. But if the request was sent in full and has no response yet, the sandbox
   * only sees its caller's side close, and the exchange lasts until the sandbox reacts or `cancel` is called.
   * Undefined: the protocol shows no reaction.
   */
  readonly abandon?: (() => void) | undefined;
  /**
   * Before the response: it still waits for a connection, so `cancel` leaves the request and its body
   * untouched.
   */
  isUnsent?(): boolean;
  /**
   * The peer is lost, or must stop. Resets the connection, and fails the request as `unreachable`, or the
   * body of its response.
   */
  breakOff?(error: Error): void;
}

export interface ProbeResult {
  /**
   * A refusal is an `answer`: the host is there. `none`: this process has no descriptor, or cannot look the
   * name up.
   */
  readonly evidence: 'answer' | 'silence' | 'none';
  /** Why requests would fail, such as a closed port or a rejected certificate. */
  readonly error?: string | undefined;
  /** Undefined: a refusal. */
  readonly uptime?: Uptime | undefined;
}

export interface Upstream {
  /** Handlers are never called from within `send`. */
  send(request: UpstreamRequest, handlers: UpstreamHandlers): Exchange;
  /** Calls back later, at most once. Undefined: peers are never suspected. */
  probe?(target: ConnectionCheck, onResult: (result: ProbeResult) => void): void;
  /**
   * Later requests and probes get a new connection to a worker's entry. Open requests keep theirs, unless
   * that stays silent for `lostMs`.
   */
  reconnect?(target: ConnectionCheck, lostMs: number): void;
  /** The endpoint is gone: its idle connections are closed. */
  forget(address: SandboxAddress): void;
  close(): Promise<void>;
}
