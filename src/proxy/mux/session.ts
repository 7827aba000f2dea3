/**
 * One end of the multiplexed connection between a data plane and a worker, which carries many connections to
 * sandboxes as streams (ADR 56). The data plane opens the streams (entry-connection.ts), and the worker
 * accepts them (tls-listener/entry.ts). stream.ts has the rules of a single stream.
 *
 * The session has no socket of its own (see tls-session.ts). Bytes come in by `receive`, and leave in one
 * write per turn of the event loop.
 *
 *   MX5  The connection is always read, whatever the readers of its streams do.
 *   MX6  Streams with little to send go first, and the others take turns within the limit of send-limit.ts.
 *        If the small ones fill that limit, the large ones still send as much as the small ones do.
 *   MX7  The number of a stream is used once, so a late frame never reaches another sandbox or caller.
 */
import { assert } from '../../lib/assert.ts';
import {
  EMPTY,
  encodeFrames,
  FRAME,
  FrameParser,
  MAX_DATA_BYTES,
  MuxError,
  textPayload,
  type Frame,
  type FrameType,
} from './frames.ts';
import { WindowBudget } from './receive-window.ts';
import { SendLimit } from './send-limit.ts';
import { MuxStream, type Carrier, type StreamEvents } from './stream.ts';

/** A stream with at most this much to send goes before the large ones (MX6). */
const SMALL_BYTES = 16_384;
/** Large transfers stop adding to a write at this size. Encrypting more would delay the next turn. */
const TURN_BYTES = 262_144;
/** The highest stream number. A connection that has used it can open no more streams. */
const LAST_STREAM = 0x3f_ff_ff_ff;

export interface SessionPorts {
  readonly now: () => number;
  /** Calls `run` after the other work of this turn of the event loop. */
  readonly atTurnEnd: (run: () => void) => void;
  readonly inNextTurn: (run: () => void) => void;
  readonly write: (parts: readonly Buffer[]) => void;
}

export type SessionRole =
  | {
      readonly side: 'data-plane';
      /**
       * Is called when the worker accepts no more streams on this connection.
       * @param reason is empty if the worker accepts streams on a new connection
       */
      readonly onGoAway: (reason: string) => void;
      /** The last stream has ended, and all frames are written. */
      readonly onIdle: () => void;
    }
  | {
      readonly side: 'worker';
      /** The data plane has opened a stream. The worker must accept or reset it, now or later. */
      readonly onOpen: (stream: MuxStream, sandbox: string) => void;
    };

export class MuxSession {
  readonly #ports: SessionPorts;
  readonly #role: SessionRole;
  readonly #carrier: Carrier;
  readonly #parser = new FrameParser((type, stream, payload) => this.#onFrame(type, stream, payload));
  readonly #limit = new SendLimit();
  readonly #streams = new Map<number, MuxStream>();
  /**
   * The streams that have something to send. Each enters `#small`, and moves to `#large` if it has more than
   * `SMALL_BYTES` queued when its turn comes.
   */
  readonly #small = new Set<MuxStream>();
  readonly #large = new Set<MuxStream>();
  #frames: Frame[] = [];
  #lastStream = 0;
  /**
   * The bytes that small streams have sent while large ones waited. The large streams may send the same
   * amount beyond the limit, so that they do not starve (MX6).
   */
  #owedBytes = 0;
  #isScheduled = false;
  #isClosed = false;

  constructor(ports: SessionPorts, role: SessionRole) {
    this.#ports = ports;
    this.#role = role;
    this.#carrier = {
      side: role.side,
      budget: new WindowBudget(),
      now: ports.now,
      roundTripMs: () => this.#limit.roundTripMs,
      send: (type, stream, payload) => this.#send(type, stream, payload),
      schedule: (stream) => {
        if (!this.#large.has(stream)) this.#small.add(stream);
        this.#schedule();
      },
      remove: (stream) => {
        this.#streams.delete(stream.id);
        this.#small.delete(stream);
        this.#large.delete(stream);
        if (this.#streams.size === 0) this.#schedule();
      },
    };
    // The first ping measures the round trip, on which the flow control depends.
    this.ping();
  }

  /** Whether the session has no stream, and no frame to write. */
  get isIdle(): boolean {
    return this.#streams.size === 0 && this.#frames.length === 0;
  }

  /** False once the session is closed or has no stream number left. Numbers are never reused (MX7). */
  get canOpen(): boolean {
    return this.#lastStream < LAST_STREAM && !this.#isClosed;
  }

  open(sandbox: string, events: StreamEvents): MuxStream {
    assert(this.#role.side === 'data-plane' && !this.#isClosed, 'a data plane opens streams');
    const stream = this.#add(this.#lastStream + 1, events);
    this.#send(FRAME.open, stream.id, textPayload(sandbox));
    return stream;
  }

  ping(): void {
    this.#limit.onPing(this.#ports.now());
    this.#send(FRAME.ping, 0);
  }

  /**
   * Asks the data plane to open its streams on a new connection, including those that are not accepted yet.
   */
  goAway(): void {
    this.#send(FRAME.goAway, 0);
  }

  /** @throws MuxError */
  receive(bytes: Buffer): void {
    this.#parser.read(bytes);
  }

  /** Aborts all streams. Call this when the connection is lost. */
  close(): void {
    this.#isClosed = true;
    this.#frames = [];
    for (const stream of this.#streams.values()) stream.onAbort({ kind: 'lost' });
  }

  #onFrame(type: FrameType, id: number, payload: Buffer): void {
    if (this.#isClosed) return;
    const role = this.#role;
    if (type === FRAME.ping) return this.#send(FRAME.pong, 0);
    if (type === FRAME.pong) {
      this.#limit.onPong(this.#ports.now());
      if (this.#small.size + this.#large.size > 0) this.#schedule();
    } else if (type === FRAME.goAway && role.side === 'data-plane') role.onGoAway(payload.toString());
    else if (type === FRAME.open && role.side === 'worker' && id > this.#lastStream)
      role.onOpen(this.#add(id), payload.toString());
    else if (type === FRAME.open || type === FRAME.goAway || id > this.#lastStream)
      throw new MuxError(`unexpected frame of type ${type} on stream ${id}`);
    // A frame for a removed stream is ignored, because the peer sent it before it knew of the stream's end.
    else this.#streams.get(id)?.onFrame(type, payload);
  }

  #add(id: number, events?: StreamEvents): MuxStream {
    const stream = new MuxStream(id, this.#carrier, events);
    this.#lastStream = id;
    this.#streams.set(id, stream);
    return stream;
  }

  #send(type: FrameType, stream: number, payload = EMPTY): void {
    if (this.#isClosed) return;
    this.#frames.push({ type, stream, payload });
    this.#schedule();
  }

  #schedule(defer = this.#ports.atTurnEnd): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    defer(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#isClosed) return;
    const served = this.#serveStreams();
    const frames = this.#frames;
    this.#frames = [];
    this.#isScheduled = false;
    if (frames.length > 0) this.#ports.write(encodeFrames(frames));
    if (this.#large.size > 0 && this.#limit.hasRoom) this.#schedule(this.#ports.inNextTurn);
    for (const stream of served) stream.onWritten();
    if (this.#role.side === 'data-plane' && this.isIdle) this.#role.onIdle();
  };

  /** Lets the streams send in the order of MX6. Returns those that have sent all that they can. */
  #serveStreams(): MuxStream[] {
    const served: MuxStream[] = [];
    for (const stream of this.#small) {
      if (!this.#limit.hasRoomForSmall) break;
      this.#small.delete(stream);
      if (stream.queuedBytes > SMALL_BYTES) this.#large.add(stream);
      else {
        while (stream.isReady) this.#owedBytes += this.#sendNext(stream);
        served.push(stream);
      }
    }
    let turnBytes = 0;
    // The iteration also visits a stream that is added again, after the others.
    for (const stream of this.#large) {
      if (turnBytes >= TURN_BYTES || !(this.#limit.hasRoom || this.#owedBytes >= MAX_DATA_BYTES)) break;
      this.#large.delete(stream);
      const bytes = this.#sendNext(stream);
      turnBytes += bytes;
      this.#owedBytes = Math.max(0, this.#owedBytes - bytes);
      if (stream.isReady) this.#large.add(stream);
      else served.push(stream);
    }
    this.#owedBytes = this.#large.size === 0 ? 0 : Math.min(this.#owedBytes, TURN_BYTES);
    return served;
  }

  #sendNext(stream: MuxStream): number {
    const bytes = stream.sendNext();
    if (this.#limit.onData(bytes)) this.ping();
    return bytes;
  }
}
