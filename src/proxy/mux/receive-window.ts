/**
 * The flow control of one multiplexed stream (stream.ts), on its receiving side. The window is the number of
 * bytes that the peer may send beyond those that were consumed. Credit is the part of it that the peer has
 * not used, and a grant gives the peer more.
 *
 * A stream carries one window per round trip, and buffers up to one window when its reader pauses. So a
 * window grows only while it limits a fast reader, and within its connection's budget.
 */
import { limits } from '../../lib/limits.ts';
import { MuxError } from './frames.ts';

/** The credit of a new stream, in each direction. This value is part of the protocol. */
export const INITIAL_WINDOW_BYTES = 65_536;
/**
 * A window grows beyond its initial size by at most this part of the free budget, so that stalled streams
 * leave some for others.
 */
const SHARE = 1 / 8;
/** The time that is added to a round trip for the event loops at both ends. */
const TURNS_MS = 5;
/**
 * A window grows to at most `LOCAL_BYTES`, plus the bytes that 2 Gbit/s (`BYTES_PER_MS`) carry in a round
 * trip. More would only fill memory when the reader stalls.
 */
const LOCAL_BYTES = 262_144;
const BYTES_PER_MS = 250_000;

/** The bytes that the windows of one connection share for their growth beyond the initial size. */
export class WindowBudget {
  freeBytes: number = limits.muxWindowBytes;
}

export class ReceiveWindow {
  readonly #budget: WindowBudget;
  #sizeBytes = INITIAL_WINDOW_BYTES;
  #creditBytes = INITIAL_WINDOW_BYTES;
  /** The bytes that the reader has consumed since the last grant. */
  #consumedBytes = 0;
  #grantedMs: number;

  constructor(budget: WindowBudget, nowMs: number) {
    this.#budget = budget;
    this.#grantedMs = nowMs;
  }

  /**
   * Deducts received bytes from the peer's credit.
   * @throws MuxError if the peer has sent more than its credit
   */
  onReceived(bytes: number): void {
    this.#creditBytes -= bytes;
    if (this.#creditBytes < 0) throw new MuxError('data beyond the credit of a stream');
  }

  /**
   * Counts bytes that the reader has taken. Returns whether a grant is due, which it is after half a window.
   */
  onConsumed(bytes: number): boolean {
    this.#consumedBytes += bytes;
    return 2 * this.#consumedBytes >= this.#sizeBytes;
  }

  /** Resizes the window, and returns the additional credit for the peer, which is 0 or more. */
  grant(nowMs: number, roundTripMs: number): number {
    const before = this.#sizeBytes;
    const roundTrips = (nowMs - this.#grantedMs) / (roundTripMs + TURNS_MS);
    // Within its bounds, the window doubles if half of it was consumed within two round trips, and shrinks if
    // that took eight or more.
    const wanted = roundTrips < 2 ? 2 * before : roundTrips < 8 ? before : 0;
    const useful = LOCAL_BYTES + Math.floor(roundTripMs * BYTES_PER_MS);
    this.release();
    const allowed = INITIAL_WINDOW_BYTES + Math.floor(this.#budget.freeBytes * SHARE);
    // Credit cannot be taken back, so a window shrinks only by what was consumed.
    this.#sizeBytes = Math.max(
      INITIAL_WINDOW_BYTES,
      Math.ceil(before / 2),
      Math.min(wanted, useful, allowed),
    );
    this.#budget.freeBytes -= this.#sizeBytes - INITIAL_WINDOW_BYTES;
    const credit = this.#consumedBytes + this.#sizeBytes - before;
    this.#creditBytes += credit;
    this.#consumedBytes = 0;
    this.#grantedMs = nowMs;
    return credit;
  }

  /** Returns the window's share to the budget. */
  release(): void {
    this.#budget.freeBytes += this.#sizeBytes - INITIAL_WINDOW_BYTES;
    this.#sizeBytes = INITIAL_WINDOW_BYTES;
  }
}
