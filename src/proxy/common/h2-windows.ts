/**
 * Sizes the receive windows of HTTP/2 (RFC 9113, section 6.9), so that large bodies are fast and memory is
 * bounded. Each listener (front.ts) and each gRPC client (h2-upstream.ts) has one instance for all its
 * sessions.
 *
 * A stream carries one window per round trip, and a stream whose reader has paused buffers up to one window.
 * The connection's window does not bound that memory, because `node:http2` replenishes it on receipt. A
 * session is called wide while this class manages its windows.
 *
 *   HW1  A few sessions are wide from their start. Others keep the default window of 64 KiB until they
 *        receive a large body, which costs that body one round trip.
 *   HW2  Large bodies share the free part of one budget. So their windows shrink when there are many, or
 *        when their readers are slow.
 *   HW3  A peer that keeps sending instead of acknowledging a smaller window is disconnected.
 */
import type { Http2Session, Http2Stream } from 'node:http2';
import { limits } from '../../lib/limits.ts';
import type { BodyPipe } from './body-pipe.ts';

const DEFAULT_WINDOW_BYTES = 65_535;
/** A body counts as large once this much of it has arrived, or once its reader has paused. */
const LARGE_BODY_BYTES = 32_768;
/** The interval at which the windows are adjusted to the free budget. */
const ADJUST_MS = 100;
/** If there are many wide sessions, each stays wide for this long after its last large body. */
const NARROW_AFTER_MS = 5_000;

interface WideSession {
  readonly breakOff: () => void;
  readonly onClose: () => void;
  /** The streams with a large body that has not been read to its end. */
  readonly bodies: Set<Http2Stream>;
  /** The window of each of the session's streams. */
  windowBytes: number;
  /** The time at which the session became wide, or its last large body ended. */
  usedMs: number;
  /**
   * The bytes that were buffered when the last SETTINGS frame was sent, or undefined once it is acknowledged.
   */
  unreadAtChange: number | undefined;
}

export class H2Windows {
  readonly #budgetBytes: number;
  /** The number of sessions that are wide from their start (HW1). They leave half of the budget to others. */
  readonly #fewSessions: number;
  readonly #sessions = new Map<Http2Session, WideSession>();
  #bodies = 0;
  #unreadBytes = 0;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(budgetBytes: number = limits.http2BufferBytes) {
    this.#budgetBytes = budgetBytes;
    this.#fewSessions = Math.floor(budgetBytes / limits.http2WindowBytes / 2);
  }

  /**
   * Creates a session, which is wide from its start if there are few.
   * @param breakOff closes the session's connection
   */
  open<Session extends Http2Session>(
    create: (initialWindowSize: number) => Session,
    breakOff: () => void,
  ): Session {
    if (this.#sessions.size >= this.#fewSessions) return create(DEFAULT_WINDOW_BYTES);
    const windowBytes = this.#share();
    const session = create(windowBytes);
    this.#widen(session, breakOff).windowBytes = windowBytes;
    return session;
  }

  /**
   * Reads the stream's data, and pauses it when `push` returns false.
   * @param breakOff closes the stream's connection
   */
  read(stream: Http2Stream, push: BodyPipe['push'], breakOff: () => void): void {
    let bytes = 0;
    let isLarge = false;
    stream.on('data', (chunk: Buffer) => {
      const takesMore = push(chunk);
      if (!takesMore) stream.pause();
      bytes += chunk.length;
      // A paused stream fills its window without further events.
      if (isLarge || (takesMore && bytes < LARGE_BODY_BYTES)) return;
      isLarge = true;
      this.#add(stream, breakOff);
    });
  }

  /** Registers a stream with a large body, and makes its session wide. */
  #add(stream: Http2Stream, breakOff: () => void): void {
    const { session } = stream;
    if (session === undefined || session.destroyed || stream.destroyed) return;
    const wide = this.#sessions.get(session) ?? this.#widen(session, breakOff);
    wide.bodies.add(stream);
    this.#bodies++;
    const remove = (): void => {
      if (wide.bodies.delete(stream)) this.#bodies--;
      wide.usedMs = performance.now();
    };
    stream.once('end', remove).once('close', remove);
    this.#resize(session, wide, this.#share());
    this.#timer ??= setInterval(() => this.#adjust(), ADJUST_MS).unref();
  }

  #widen(session: Http2Session, breakOff: () => void): WideSession {
    const wide: WideSession = {
      breakOff,
      onClose: () => void this.#sessions.delete(session),
      bodies: new Set(),
      windowBytes: DEFAULT_WINDOW_BYTES,
      usedMs: performance.now(),
      unreadAtChange: undefined,
    };
    this.#sessions.set(session, wide);
    session.once('close', wide.onClose);
    if (!session.destroyed) session.setLocalWindowSize(limits.http2WindowBytes);
    return wide;
  }

  /**
   * Returns the window that each wide session gets now (HW2). It is rounded to a power of two, so that it
   * seldom changes.
   */
  #share(): number {
    const freeBytes = Math.max(1, this.#budgetBytes - this.#unreadBytes);
    const share = 2 ** Math.floor(Math.log2(freeBytes / Math.max(1, this.#bodies, this.#sessions.size)));
    return Math.max(DEFAULT_WINDOW_BYTES, Math.min(share, limits.http2WindowBytes));
  }

  /**
   * Changes a session's window, unless the last change is unacknowledged. Node destroys a session with more
   * than ten unacknowledged changes.
   */
  #resize(session: Http2Session, wide: WideSession, windowBytes: number): void {
    if (wide.windowBytes === windowBytes || wide.unreadAtChange !== undefined || session.destroyed) return;
    wide.windowBytes = windowBytes;
    wide.unreadAtChange = unreadOf(wide);
    session.settings({ initialWindowSize: windowBytes }, () => {
      wide.unreadAtChange = undefined;
    });
  }

  /**
   * Gives each wide session its current share. If more than a few are wide, those that have been unused for a
   * while return to the default window. The timer stops when nothing is left to adjust.
   */
  #adjust(): void {
    this.#unreadBytes = 0;
    for (const wide of this.#sessions.values()) this.#unreadBytes += unreadOf(wide);
    const share = this.#share();
    const nowMs = performance.now();
    let excess = this.#sessions.size - this.#fewSessions;
    let isSettled = this.#bodies === 0 && excess <= 0;
    for (const [session, wide] of this.#sessions) {
      const isNarrowed = wide.bodies.size === 0 && nowMs - wide.usedMs >= NARROW_AFTER_MS && excess-- > 0;
      this.#resize(session, wide, isNarrowed ? DEFAULT_WINDOW_BYTES : share);
      if (wide.unreadAtChange === undefined) {
        if (isNarrowed) this.#sessions.delete(session.off('close', wide.onClose));
        continue;
      }
      isSettled = false;
      // The acknowledgement should follow at most one connection window of data (HW3).
      if (unreadOf(wide) - wide.unreadAtChange > 2 * limits.http2WindowBytes) wide.breakOff();
    }
    if (!isSettled) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/** Returns the unread bytes that the session's large bodies have buffered. */
function unreadOf({ bodies }: WideSession): number {
  let bytes = 0;
  for (const stream of bodies) bytes += stream.readableLength;
  return bytes;
}
