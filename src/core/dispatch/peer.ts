/**
 * A data plane's verdict on whether one peer responds. A peer is a worker or another data plane (ADR 60).
 * peer-watch.ts calls `tick` and sends the probes that it asks for. The dispatcher sends no requests to a
 * peer that is not sound.
 *
 * A probe is a small request that shows whether the peer is there. A check is a probe that the leader has
 * asked for.
 *
 *   VD1  Only an unanswered probe makes a peer suspect, never a slow function. Any response ends the
 *        suspicion.
 *   VD2  Silence is counted in ticks, so a pause of this process does not count as the peer's.
 *   VD3  A peer is suspect only while something waits for it. An idle one is probed when the leader asks, and
 *        may become unreachable.
 *   VD4  A probe that this process cannot send is no evidence either way. The leader's verdict then decides.
 */
import { assert } from '../../lib/assert.ts';
import type { ConnectionCheck } from '../model/messages/condition.ts';

/**
 * A `suspect` peer gets no requests. It becomes `unreachable` when its silence is too long for a mere pause.
 */
export type Verdict = 'sound' | 'suspect' | 'unreachable';

export const PEER_TICK_MS = 100;
/**
 * A peer that something waits for becomes suspect this long after the first unanswered probe, plus an
 * allowance for its round trip.
 */
const SUSPECT_MS = 300;
/**
 * When probes open a new connection during a silence, because one connection can break while its host is
 * sound.
 */
const RECONNECT_MS = { first: 1_000, every: 4_000 } as const;
/**
 * The silence after which a peer is unreachable. It is the leader's `suspicionMs`, once a beacon has
 * announced that, but no shorter than `least`.
 */
export const UNREACHABLE_MS = { least: 1_000, unannounced: 3_000 } as const;
/**
 * An unreachable peer counts as lost after this much silence, or as soon as the leader has no messages from
 * it either. See `isLost`.
 */
export const LOST_MS = 20_000;
/** A peer that has not returned after this time may have left the cluster. */
export const FORGOTTEN_MS = 300_000;
/** A distant peer gets two of its round trips more before it is suspect, up to this time. */
const MAX_ALLOWANCE_MS = 1_500;
/**
 * The silence before a probe is sent. `busy` applies within `BUSY_MS` of a request, and `resting` while only
 * long requests and streams are open.
 */
const QUIET_MS = { busy: 200, resting: 1_000 } as const;
const BUSY_MS = 2_000;
export const REPEAT_PROBE_MS = 500;
/**
 * A probe is sent this often even while responses arrive, because only the answer to a probe shows a restart.
 */
const ROUTINE_PROBE_MS = 2_000;
/** For this long after a response, the peer counts as present without a probe. */
const FRESH_MS = 750;

assert(SUSPECT_MS < UNREACHABLE_MS.least && LOST_MS < FORGOTTEN_MS, 'the verdicts follow each other');
assert(QUIET_MS.busy + SUSPECT_MS < FRESH_MS, 'a busy peer is suspect before its requests wait for probes');
assert(REPEAT_PROBE_MS % PEER_TICK_MS === 0, 'probes are sent in ticks');
assert(
  Object.values(RECONNECT_MS).every((ms) => ms % REPEAT_PROBE_MS === 0),
  'a probe opens the new connection',
);

export class Peer {
  readonly target: ConnectionCheck;
  verdict: Verdict = 'sound';
  /** When a request or a connection check last concerned the peer. */
  usedMs: number;
  /** Whether this process could not send the latest probe (VD4). */
  isUnknown = false;
  /** The reason why the latest probe failed. */
  error: string | undefined = undefined;
  /** How many of the probes that the leader has asked for have failed in a row. */
  failedChecks = 0;
  /** The peer's incarnation (run of its process), from the latest answer that named one. */
  incarnation: string | undefined = undefined;
  /** Whether the leader waits for the verdict (VD3). */
  isAsked = false;
  /** The time since the last probe. `#quietMs` is that since the last response. Both count in ticks (VD2). */
  #unprobedMs = 0;
  #heardMs = Number.NEGATIVE_INFINITY;
  #roundTripMs: number | undefined = undefined;
  #quietMs = 0;
  /** The time since the first unanswered probe, or undefined if there is none. */
  #unansweredMs: number | undefined = undefined;

  constructor(target: ConnectionCheck, nowMs: number) {
    this.target = target;
    this.usedMs = nowMs;
  }

  /** Whether a probe is unanswered. */
  get isProbed(): boolean {
    return this.#unansweredMs !== undefined;
  }

  /** The time since the first unanswered probe, or 0. */
  get silentMs(): number {
    return this.#unansweredMs ?? 0;
  }

  get isLost(): boolean {
    return this.verdict === 'unreachable' && this.silentMs >= LOST_MS && !this.isUnknown;
  }

  /** Whether the probe that is due now should open a new connection. */
  get needsConnection(): boolean {
    return this.silentMs % RECONNECT_MS.every === RECONNECT_MS.first && !this.isUnknown;
  }

  /**
   * The problem that `baton status` shows, if any. A single failed check is none, because it may have met a
   * restart.
   */
  get fault(): string | undefined {
    if (this.verdict === 'unreachable') return this.error ?? 'no response';
    return this.failedChecks > 1 ? this.error : undefined;
  }

  /** Whether the peer has responded so recently that it counts as present without a probe. */
  isFresh(nowMs: number): boolean {
    return nowMs - this.#heardMs < FRESH_MS;
  }

  /**
   * Call this for any response of the peer.
   * @param sentMs when the probe or request was sent that it has answered
   */
  heard(nowMs: number, sentMs?: number): void {
    this.#heardMs = nowMs;
    if (sentMs !== undefined) this.#roundTripMs = Math.min(nowMs - sentMs, this.#roundTripMs ?? Infinity);
    this.reset();
  }

  reset(): void {
    this.verdict = 'sound';
    this.isUnknown = false;
    this.isAsked = false;
    this.#quietMs = 0;
    this.#unansweredMs = undefined;
  }

  /** Call this when a probe is sent. */
  probed(): void {
    this.#unansweredMs ??= 0;
    this.#unprobedMs = 0;
  }

  /**
   * Call this every `PEER_TICK_MS` while a request or a probe is open. It may change the verdict.
   * @returns whether a probe is due
   */
  tick(nowMs: number, unreachableMs: number, hasRequests: boolean): boolean {
    if (this.#unansweredMs === undefined) {
      this.#quietMs += PEER_TICK_MS;
      this.#unprobedMs += PEER_TICK_MS;
      if (this.#unprobedMs >= ROUTINE_PROBE_MS) return true;
      return this.#quietMs >= (nowMs - this.usedMs < BUSY_MS ? QUIET_MS.busy : QUIET_MS.resting);
    }
    this.#unansweredMs += PEER_TICK_MS;
    const allowanceMs = Math.min(2 * (this.#roundTripMs ?? 0), MAX_ALLOWANCE_MS);
    const isLate = this.#unansweredMs > SUSPECT_MS + allowanceMs - PEER_TICK_MS;
    if (!this.isUnknown && this.#unansweredMs >= unreachableMs) this.verdict = 'unreachable';
    else if (!this.isUnknown && isLate && (hasRequests || this.isAsked)) this.verdict = 'suspect';
    return this.#unansweredMs % REPEAT_PROBE_MS === 0;
  }
}
