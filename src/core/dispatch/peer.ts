/**
 * A data plane's verdict on one peer: a worker, or another data plane (ADR 60).
 *
 *   VD1  only an unanswered probe makes a peer suspect, never a slow function. Any response ends the suspicion;
 *   VD2  silence is counted in ticks, so a pause of this process does not count as the peer's;
 *   VD3  a peer is suspect only while something waits for it. An idle one is probed when the leader asks, and may become unreachable;
 *   VD4  a probe that this process cannot send is no evidence either way. The leader's verdict then decides.
 */
import { assert } from '../../lib/assert.ts';
import type { ConnectionCheck } from '../model/condition.ts';

/** `suspect`: it gets no requests. `unreachable`: the suspicion has outlasted a pause. */
export type Verdict = 'sound' | 'suspect' | 'unreachable';

export const PEER_TICK_MS = 100;
/** From the first unanswered probe. */
const SUSPECT_MS = 300;
/** One connection can break while its host is sound, so probes then try a new one. */
const RECONNECT_MS = { first: 1_000, every: 4_000 } as const;
/** It is the leader's `suspicionMs`, once a beacon has announced that. */
export const UNREACHABLE_MS = { least: 1_000, unannounced: 3_000 } as const;
/** An unreachable peer is lost by then, or as soon as the leader has no messages from it either. */
export const LOST_MS = 20_000;
/** A peer that has not returned by then may have left the cluster. */
export const FORGOTTEN_MS = 300_000;
/** A distant peer gets two of its round trips more, up to this time. */
const MAX_ALLOWANCE_MS = 1_500;
/** Silence before a probe: soon after a request, and while only long requests and streams are open. */
const QUIET_MS = { busy: 200, resting: 1_000 } as const;
const BUSY_MS = 2_000;
export const REPEAT_PROBE_MS = 500;
/** Also while responses arrive: only the answer to a probe shows a restart. */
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
  /** When a request or a connection check last concerned it. */
  usedMs: number;
  /** VD4 applies to the latest probe. */
  isUnknown = false;
  /** Why the latest probe failed. */
  error: string | undefined = undefined;
  /** In a row, of the probes that the leader has asked for. */
  failedChecks = 0;
  /** From the latest answer that named one. */
  incarnation: string | undefined = undefined;
  /** VD3: the leader waits for the verdict. */
  isAsked = false;
  #unprobedMs = 0;
  #heardMs = Number.NEGATIVE_INFINITY;
  #roundTripMs: number | undefined = undefined;
  #quietMs = 0;
  /** Undefined: no probe is unanswered. */
  #unansweredMs: number | undefined = undefined;

  constructor(target: ConnectionCheck, nowMs: number) {
    this.target = target;
    this.usedMs = nowMs;
  }

  get isProbed(): boolean {
    return this.#unansweredMs !== undefined;
  }

  /** Since the first unanswered probe. */
  get silentMs(): number {
    return this.#unansweredMs ?? 0;
  }

  get isLost(): boolean {
    return this.verdict === 'unreachable' && this.silentMs >= LOST_MS && !this.isUnknown;
  }

  get needsConnection(): boolean {
    return this.silentMs % RECONNECT_MS.every === RECONNECT_MS.first && !this.isUnknown;
  }

  /** For `baton status`. One failed check may have met a restart. */
  get fault(): string | undefined {
    if (this.verdict === 'unreachable') return this.error ?? 'no response';
    return this.failedChecks > 1 ? this.error : undefined;
  }

  isFresh(nowMs: number): boolean {
    return nowMs - this.#heardMs < FRESH_MS;
  }

  /** @param sentMs of the probe or request that it has answered */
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

  probed(): void {
    this.#unansweredMs ??= 0;
    this.#unprobedMs = 0;
  }

  /** Call this while a request or a probe is open. It may change the verdict. @returns whether a probe is due */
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
