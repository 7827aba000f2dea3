/**
 * A caller's connection after an upgrade to another protocol, such as WebSocket (RFC 9110, section 7.8). It
 * passes bytes both ways until both sides have ended. caller-connection.ts creates it for an upgrade request,
 * and gives it the socket if the sandbox responds with 101.
 *
 *   TU1  Silence ends nothing while both sides are open. TCP notices a host that is gone.
 *   TU2  The end of one side is passed on as an end, and a failure as a failure.
 *   TU3  `abort`, or a listener that closes, ends a WebSocket with the code 1001, between two frames. The
 *        caller's reply then closes the sandbox's side.
 */
import type { Socket } from 'node:net';
import type { ByteSink, ByteSource } from '../../ports/byte-stream.ts';
import { BodyPipe } from '../common/body-pipe.ts';
import type { CoarseClock } from './coarse-clock.ts';
import { inNextTurn } from '../common/fairness.ts';
import type { Outbox } from '../common/outbox.ts';
import { reset } from '../common/reset.ts';
import { GOING_AWAY, WebSocketFrames } from './web-socket-frames.ts';

/** The time for the rest of a frame and the caller's reply, before a closing WebSocket is reset (TU3). */
const CLOSE_MS = 500;

export class CallerTunnel implements ByteSink {
  /** The tunnel as one running request, which the HTTP server (front.ts) can abort when it closes. */
  readonly running: readonly { abort(): void }[] = [{ abort: () => this.breakOff() }];
  /** The bytes that the caller sends. */
  readonly body: BodyPipe = new BodyPipe(
    (flowing) => this.#flow(flowing),
    () => {
      this.#flow(true);
      this.#isHeard = false;
    },
  );
  readonly #socket: Socket;
  readonly #outbox: Outbox;
  readonly #clock: CoarseClock;
  readonly #idleMs: number;
  /**
   * The bytes that the sandbox sends, once it has responded with 101. `#head` is the head of that response.
   */
  #source: ByteSource | undefined = undefined;
  #head = '';
  /** The tracker of frame boundaries, which is undefined unless the protocol is WebSocket. */
  #frames: WebSocketFrames | undefined = undefined;
  /** Whether `breakOff` is closing the WebSocket, which happens at the next boundary between frames. */
  #isGoingAway = false;
  #isOpen = false;
  /** Whether the caller's bytes are still wanted. They are not after `body` was cancelled. */
  #isHeard = true;
  #hasCallerEnded = false;
  #hasSandboxEnded = false;
  /**
   * The time at which wanted bytes last arrived. Like `#blockedMs`, it is read from `#clock`, which advances
   * in steps.
   */
  #readMs = 0;
  /** The time since which the caller has read nothing. */
  #blockedMs: number | undefined = undefined;

  /** @param idleMs how long a caller may read nothing, or send nothing after the sandbox has ended */
  constructor(socket: Socket, outbox: Outbox, clock: CoarseClock, idleMs: number) {
    this.#socket = socket;
    this.#outbox = outbox;
    this.#clock = clock;
    this.#idleMs = idleMs;
  }

  /**
   * Stores the sandbox's 101 response. `open` sends it, once the responses to earlier requests have been
   * sent.
   */
  accept(head: string, source: ByteSource, protocol: string): void {
    if (protocol.toLowerCase() === 'websocket') this.#frames = new WebSocketFrames();
    this.#head = head;
    this.#source = source;
  }

  get isAccepted(): boolean {
    return this.#source !== undefined;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /**
   * Takes over the connection.
   * @param early the bytes that have already arrived after the request
   * @param onLeft is called if the connection closes before both sides have ended
   */
  open(early: Buffer | undefined, onLeft: (error: Error) => void): void {
    const socket = this.#socket;
    this.#isOpen = true;
    socket.allowHalfOpen = true;
    socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    socket.on('drain', () => {
      this.#blockedMs = undefined;
      inNextTurn(() => this.#source?.resume());
    });
    socket.on('end', () => {
      this.#hasCallerEnded = true;
      this.body.end();
    });
    socket.on('close', () => {
      if (!this.#hasCallerEnded || !this.#hasSandboxEnded) onLeft(new Error('the caller disconnected'));
    });
    this.#outbox.add(this.#head);
    this.#outbox.send();
    socket.resume();
    if (early !== undefined) this.#onData(early);
    this.#source?.start(this);
  }

  #onData(bytes: Buffer): void {
    if (this.#isHeard) this.#readMs = this.#clock.nowMs;
    if (!this.body.push(bytes)) this.#socket.pause();
  }

  #flow(flowing: boolean): void {
    if (!this.#isOpen) return;
    this.#readMs = this.#clock.nowMs;
    if (flowing) this.#socket.resume();
    else this.#socket.pause();
  }

  /**
   * Forwards bytes of the sandbox to the caller. A WebSocket that is being closed gets only the rest of its
   * current frame.
   */
  write(chunk: Uint8Array): boolean {
    if (this.#hasSandboxEnded) return true;
    const frames = this.#frames;
    if (frames !== undefined && this.#isGoingAway) {
      this.#outbox.add(chunk.subarray(0, frames.skipFrame(chunk, 0)));
      this.#closeAtBoundary(frames);
    } else {
      for (let at = 0; at < chunk.length;) at = frames?.skipFrame(chunk, at) ?? chunk.length;
      this.#outbox.add(chunk);
    }
    return this.#outbox.send();
  }

  end(): void {
    this.#hasSandboxEnded = true;
    this.#readMs = this.#clock.nowMs;
    this.#outbox.flush();
    this.#socket.end();
  }

  fail(): void {
    this.#reset();
  }

  /** Cancels the sandbox's bytes, because the caller will not read them. */
  cancel(): void {
    this.#source?.cancel();
  }

  /**
   * Ends a WebSocket between two frames with the close code 1001 ("going away"), and resets any other tunnel
   * (TU3).
   */
  breakOff(): void {
    if (this.#frames === undefined || this.#socket.destroyed) return this.#reset();
    if (this.#isGoingAway) return;
    this.#isGoingAway = true;
    const limit = setTimeout(() => this.#reset(), CLOSE_MS);
    this.#socket.once('close', () => clearTimeout(limit));
    this.#closeAtBoundary(this.#frames);
  }

  #closeAtBoundary({ isAtBoundary, hasClose }: WebSocketFrames): void {
    if (!isAtBoundary) return;
    if (!hasClose) this.#outbox.add(GOING_AWAY);
    this.end();
  }

  #reset(): void {
    this.#outbox.flush();
    reset(this.#socket);
  }

  /**
   * Resets a tunnel whose caller reads nothing, or stays silent after the sandbox's end. While both sides are
   * open, silence ends nothing (TU1).
   */
  check(): void {
    const socket = this.#socket;
    const clock = this.#clock;
    if (socket.writableLength === 0) this.#blockedMs = undefined;
    else this.#blockedMs ??= clock.nowMs;
    const takesNothing = this.#blockedMs !== undefined && clock.isOver(this.#blockedMs, this.#idleMs);
    const saysNothing =
      this.#hasSandboxEnded && !socket.isPaused() && clock.isOver(this.#readMs, this.#idleMs);
    if (takesNothing || saysNothing) this.#reset();
  }

  /**
   * Does nothing, because a tunnel is never idle. When the listener closes, it lasts until the grace period
   * ends.
   */
  closeIfIdle(): void {}
}
