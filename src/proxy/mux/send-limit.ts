/**
 * Limits the data that is in flight on a multiplexed connection, for session.ts. Without a limit, kernel
 * buffers and routers would queue megabytes of a large transfer, and a small response would wait behind them.
 *
 * Pings follow the data, and the peer responds to each on receipt. Data is in flight until that pong arrives.
 * The limit grows while pongs return promptly, and shrinks when a queue delays them.
 */
import { MuxError } from './frames.ts';

/** A ping follows whenever this much data has been sent since the last one. */
const PING_BYTES = 32_768;
/** The limit starts at `MIN_BYTES`, and stays between that and `MAX_BYTES`. */
const MIN_BYTES = 262_144;
const MAX_BYTES = 16_777_216;
/** The target for a ping's round trip is this factor times the shortest one, plus `QUEUE_MS`. */
const TARGET_FACTOR = 1.5;
/**
 * The tolerated delay, which includes a busy turn of the event loop at each end. With less, a fast path
 * carries many small writes, which cost more CPU.
 */
const QUEUE_MS = 10;
/** After this time the shortest round trip is measured again, because the route may have changed. */
const ROUND_TRIP_VALID_MS = 10_000;

interface Ping {
  readonly sentMs: number;
  /** The data that was sent since the previous ping. */
  readonly bytes: number;
  /** Whether no other ping was in flight, so that this one waited in no queue of this connection. */
  readonly isAlone: boolean;
}

export class SendLimit {
  /** The shortest recent round trip. It is 0 until the first pong. */
  roundTripMs = 0;
  readonly #pings: Ping[] = [];
  #limitBytes = MIN_BYTES;
  #inFlightBytes = 0;
  #bytesSincePing = 0;
  /**
   * Whether the data in flight has reached the limit since its last adjustment. Only then may the limit grow.
   */
  #wasReached = false;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #adjustedMs = Number.NEGATIVE_INFINITY;

  get hasRoom(): boolean {
    return this.#inFlightBytes < this.#limitBytes;
  }

  /**
   * Whether a small message may be sent. Those may fill twice the limit, so that they do not wait for a pong.
   */
  get hasRoomForSmall(): boolean {
    return this.#inFlightBytes < 2 * this.#limitBytes;
  }

  /** Counts data that is being sent, and returns whether a ping must follow it. */
  onData(bytes: number): boolean {
    this.#inFlightBytes += bytes;
    this.#bytesSincePing += bytes;
    this.#wasReached ||= !this.hasRoom;
    return this.#bytesSincePing >= PING_BYTES;
  }

  onPing(nowMs: number): void {
    this.#pings.push({ sentMs: nowMs, bytes: this.#bytesSincePing, isAlone: this.#pings.length === 0 });
    this.#bytesSincePing = 0;
  }

  /**
   * Counts the data before the oldest open ping as delivered, and adjusts the limit by that ping's round
   * trip.
   * @throws MuxError if no ping is open
   */
  onPong(nowMs: number): void {
    const ping = this.#pings.shift();
    if (ping === undefined) throw new MuxError('pong without a ping');
    this.#inFlightBytes -= ping.bytes;
    const tookMs = nowMs - ping.sentMs;
    if (tookMs < this.roundTripMs || (ping.isAlone && nowMs - this.#measuredMs > ROUND_TRIP_VALID_MS)) {
      this.roundTripMs = tookMs;
      this.#measuredMs = nowMs;
    }
    // The limit changes once per round trip, because an earlier ping does not show the effect of the last
    // change.
    if (ping.sentMs < this.#adjustedMs) return;
    const ratio = (TARGET_FACTOR * this.roundTripMs + QUEUE_MS) / tookMs;
    const factor = Math.max(0.5, Math.min(ratio, this.#wasReached ? 2 : 1));
    this.#limitBytes = Math.max(MIN_BYTES, Math.min(this.#limitBytes * factor, MAX_BYTES));
    this.#adjustedMs = nowMs;
    this.#wasReached = false;
  }
}
