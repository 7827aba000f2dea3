/**
 * One stream of the multiplexed connection between a data plane and a worker (session.ts). It stands for one
 * connection to a sandbox. Its user is an `EntrySocket` in the data plane, and tls-listener/relay.ts in the
 * worker. Credit is the number of bytes that the receiver still allows (receive-window.ts).
 *
 *   MX1  No data is sent before the worker has accepted the stream, so a stream that fails earlier can be
 *        opened elsewhere.
 *   MX2  Data is sent only within the peer's credit, so a paused reader stops its own stream and no other.
 *   MX3  Each direction ends by itself, after its data. A stream is complete when both have ended.
 *   MX4  A data plane gets all received data before an abort, because a response may precede a reset. A
 *        worker gets an abort at once, because a sandbox that does not read must not keep the stream open.
 */
import { assert } from '../../lib/assert.ts';
import { EMPTY, FRAME, MAX_DATA_BYTES, MuxError, textPayload, type FrameType } from './frames.ts';
import { BufferedBytes } from './buffered-bytes.ts';
import { INITIAL_WINDOW_BYTES, ReceiveWindow, type WindowBudget } from './receive-window.ts';

/** A writer pauses at this size, so a large transfer adds about this much to a turn of the event loop. */
const QUEUE_BYTES = 65_536;

/** The way in which a stream has ended before it was complete. */
export type Abort =
  /** The data plane needs the stream no longer. */
  | { readonly kind: 'close' }
  /** Data may be missing. Before an accept, this means that the worker has refused the stream. */
  | { readonly kind: 'reset'; readonly reason: string }
  /** The connection that carried the stream is lost. */
  | { readonly kind: 'lost' };

export interface StreamEvents {
  /** The worker has accepted the stream. Only the side that opened it gets this event. */
  onAccept?(): void;
  /** @returns false to pause until `resume` */
  onData(bytes: Buffer): boolean;
  onEnd(): void;
  /**
   * All data was sent, or an abort has discarded it. This follows `end`, and a `write` that returned false.
   */
  onDrain(): void;
  /** The stream was aborted. No event follows. */
  onAbort(abort: Abort): void;
}

/** The part of the session that its streams use. */
export interface Carrier {
  readonly side: 'data-plane' | 'worker';
  readonly budget: WindowBudget;
  now(): number;
  roundTripMs(): number;
  send(type: FrameType, stream: number, payload?: Buffer): void;
  /** The stream can send: the carrier calls `sendNext` in its turn. */
  schedule(stream: MuxStream): void;
  /** The stream sends and receives no more frames. */
  remove(stream: MuxStream): void;
}

export class MuxStream {
  readonly id: number;
  readonly #carrier: Carrier;
  /** The user's handlers. They are undefined after a close or an abort, and in a worker until `listen`. */
  #events: StreamEvents | undefined;
  #isAccepted = false;
  /** Whether the session has dropped the stream. Buffered data may still be delivered to the user. */
  #isRemoved = false;

  readonly #queue: Buffer[] = [];
  #queuedBytes = 0;
  #creditBytes = INITIAL_WINDOW_BYTES;
  /** The frame that follows the queue. */
  #last: typeof FRAME.end | typeof FRAME.reset | undefined = undefined;
  #hasSentEnd = false;
  #needsDrain = false;

  readonly #window: ReceiveWindow;
  readonly #buffered = new BufferedBytes();
  #isPaused = false;
  /**
   * The progress of the peer's end: not sent yet, received behind buffered data, or delivered to the user.
   */
  #peerEnd: 'open' | 'received' | 'delivered' = 'open';
  #abort: Abort | undefined = undefined;

  constructor(id: number, carrier: Carrier, events: StreamEvents | undefined) {
    this.id = id;
    this.#carrier = carrier;
    this.#window = new ReceiveWindow(carrier.budget, carrier.now());
    this.#events = events;
  }

  // ---- for its user ---------------------------------------------------------------------------------------

  /**
   * Sets the handlers of a new stream. A worker must call this before it returns to the event loop, unless it
   * resets the stream at once.
   */
  listen(events: StreamEvents): void {
    this.#events = events;
  }

  accept(): void {
    this.#isAccepted = true;
    if (!this.#isRemoved) this.#carrier.send(FRAME.accept, this.id);
  }

  /**
   * Queues data, and returns false if the writer should wait for `onDrain`.
   * @param bytes must not change afterwards
   */
  write(bytes: Buffer): boolean {
    assert(this.#isAccepted && this.#last === undefined, 'MX1, MX3: data is between the accept and the end');
    if (this.#isRemoved || bytes.length === 0) return true;
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
    this.#scheduleIfReady();
    this.#needsDrain ||= this.#queuedBytes >= QUEUE_BYTES || this.#queuedBytes > this.#creditBytes;
    return !this.#needsDrain;
  }

  /** Ends this direction after the written data. */
  end(): void {
    this.#finishWith(FRAME.end);
  }

  /** Resets the stream after the written data, unless this direction has ended. */
  resetAfterData(): void {
    this.#finishWith(FRAME.reset);
  }

  /** Closes the stream, and discards all its data. No event follows. */
  close(): void {
    this.#stop(FRAME.close, EMPTY);
  }

  /** Closes the stream like `close`, but the peer treats the data as incomplete. */
  reset(reason = ''): void {
    this.#stop(FRAME.reset, textPayload(reason));
  }

  resume(): void {
    this.#isPaused = false;
    while (!this.#isPaused) {
      const bytes = this.#buffered.take();
      if (bytes === undefined) break;
      this.#deliver(bytes);
    }
    this.#deliverLast();
  }

  #finishWith(type: typeof FRAME.end | typeof FRAME.reset): void {
    if (this.#last !== undefined) return;
    this.#last = type;
    this.#needsDrain = true;
    if (this.#isRemoved) this.onWritten();
    else this.#scheduleIfReady();
  }

  #stop(type: FrameType, payload: Buffer): void {
    if (!this.#isRemoved) this.#carrier.send(type, this.id, payload);
    this.#events = undefined;
    this.#buffered.clear();
    this.#remove();
  }

  #remove(): void {
    if (this.#buffered.isEmpty) this.#window.release();
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    this.#queue.length = 0;
    this.#queuedBytes = 0;
    this.#carrier.remove(this);
  }

  // ---- sending --------------------------------------------------------------------------------------------

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether `sendNext` has a frame. */
  get isReady(): boolean {
    if (this.#isRemoved) return false;
    return this.#queuedBytes > 0 ? this.#creditBytes > 0 : this.#last !== undefined && !this.#hasSentEnd;
  }

  /** Sends one frame, and returns the number of data bytes in it. */
  sendNext(): number {
    const [first] = this.#queue;
    if (first === undefined) {
      this.#sendLast();
      return 0;
    }
    const count = Math.min(first.length, this.#creditBytes, MAX_DATA_BYTES);
    if (count === first.length) this.#queue.shift();
    else this.#queue[0] = first.subarray(count);
    this.#queuedBytes -= count;
    this.#creditBytes -= count;
    this.#carrier.send(FRAME.data, this.id, count === first.length ? first : first.subarray(0, count));
    return count;
  }

  /** Emits `onDrain` if it is due. The session calls this after it has written the frames of `sendNext`. */
  onWritten(): void {
    if (!this.#needsDrain || this.#queuedBytes > 0 || this.isReady) return;
    this.#needsDrain = false;
    this.#events?.onDrain();
  }

  #sendLast(): void {
    if (this.#last === FRAME.reset) return this.reset();
    this.#hasSentEnd = true;
    this.#carrier.send(FRAME.end, this.id);
    if (this.#peerEnd !== 'open') this.#remove();
  }

  #scheduleIfReady(): void {
    if (this.isReady) this.#carrier.schedule(this);
  }

  // ---- receiving ------------------------------------------------------------------------------------------

  /** @throws MuxError */
  onFrame(type: FrameType, payload: Buffer): void {
    if (type === FRAME.close) return this.onAbort({ kind: 'close' });
    if (type === FRAME.reset) return this.onAbort({ kind: 'reset', reason: payload.toString() });
    if (type === FRAME.accept && !this.#isAccepted && this.#carrier.side === 'data-plane') {
      this.#isAccepted = true;
      return this.#events?.onAccept?.();
    }
    if (type === FRAME.credit && this.#isAccepted) {
      this.#creditBytes += payload.readUInt32BE(0);
      return this.#scheduleIfReady();
    }
    if (this.#isAccepted && this.#peerEnd === 'open') {
      if (type === FRAME.data) return this.#onData(payload);
      if (type === FRAME.end) return this.#onEnd();
    }
    throw new MuxError(`unexpected frame of type ${type} on stream ${this.id}`);
  }

  /** Handles the peer's abort. A data plane first gets all received data, and a worker drops it (MX4). */
  onAbort(abort: Abort): void {
    this.#abort = abort;
    if (this.#carrier.side === 'worker') {
      this.#buffered.clear();
      this.#peerEnd = 'delivered';
    }
    this.#remove();
    // A paused reader may resume only when its own write has completed, as `node:http2` does. So `onDrain` is
    // emitted now, or the buffered data and the abort would never be delivered.
    this.onWritten();
    this.#deliverLast();
  }

  #onData(bytes: Buffer): void {
    this.#window.onReceived(bytes.length);
    if (this.#isPaused) this.#buffered.add(bytes);
    else this.#deliver(bytes);
  }

  #onEnd(): void {
    this.#peerEnd = 'received';
    if (this.#hasSentEnd) this.#remove();
    this.#deliverLast();
  }

  #deliver(bytes: Buffer): void {
    if (this.#events?.onData(bytes) === false) this.#isPaused = true;
    if (this.#isRemoved || !this.#window.onConsumed(bytes.length)) return;
    const credit = Buffer.allocUnsafe(4);
    credit.writeUInt32BE(this.#window.grant(this.#carrier.now(), this.#carrier.roundTripMs()));
    this.#carrier.send(FRAME.credit, this.id, credit);
  }

  /** Delivers the end and the abort, once no data precedes them. */
  #deliverLast(): void {
    if (!this.#buffered.isEmpty) return;
    if (this.#isRemoved) this.#window.release();
    if (this.#peerEnd === 'received') {
      this.#peerEnd = 'delivered';
      this.#events?.onEnd();
    }
    if (this.#abort === undefined) return;
    const events = this.#events;
    this.#events = undefined;
    events?.onAbort(this.#abort);
  }
}
