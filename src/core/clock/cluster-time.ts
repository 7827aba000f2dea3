/**
 * The wall time that the hosts agree on, so that a process with a wrong clock does not act on it
 * (docs/internals/adr/0076-the-clusters-time.md). Replicas take the median of their clocks, and data planes
 * and workers get the result in beacons. Other clocks are stored as offsets from this process' monotonic
 * clock, so a step of its own wall clock moves none of them.
 *
 *   CT1  A process uses its own wall clock while that is close to the agreed time, or while it knows none.
 *   CT2  The agreed time is always the reading of one host's clock, so the delays of messages do not add up.
 *   CT3  One clock alone makes no agreed time.
 *   CT4  In a cluster of two clocks, neither counts while they disagree. One may have drifted, and taken the
 *        agreed time along.
 */
import { limits } from '../../lib/limits.ts';

/**
 * Two clocks agree if they differ by at most this time. It is far more than the delay of a message, and less
 * than the tolerance with which the times of JWTs and of baton's own signed credentials (vouchers) are
 * checked.
 */
export const MAX_SKEW_MS: number = limits.clockSkewMs;
/** The clock of a replica counts for this long after its last message. */
const VOTE_MS = 3_000;
/**
 * A host's clock, and the agreed time, usually count for this long. That covers three reports of a host's
 * clock, and far more than an election.
 */
const SILENCE_MS = 15_000;
/**
 * At most this many other clocks count. Further ones would make each report more expensive, and the median no
 * better.
 */
const MAX_HOSTS = 8;
/** A process whose clock was wrong at the last message keeps the agreed time for this long. */
const HOLD_MS = 600_000;
/**
 * A step back of the agreed time by more than `MAX_SKEW_MS` counts only if messages show the earlier time for
 * this long, or if the process' own clock agrees with it. A process that was paused first reads old messages,
 * whose times look like a step back.
 */
const CONFIRM_MS = 500;
/** A process decodes a beacon for its time at least at this interval. */
const RENEW_MS = 1_000;
/**
 * A new process waits at most this long for an agreed time. It usually has a message from the leader long
 * before.
 */
const START_MS = 60_000;

/** The times in a message between replicas. */
export interface ClockReading {
  /** The sender's own clock. */
  readonly wallMs: number;
  /** The agreed time, if the sender knows one. */
  readonly agreedMs: number | undefined;
}

interface Sample {
  readonly offsetMs: number;
  /** The monotonic time until which the sample counts. */
  readonly untilMs: number;
}

interface OwnClock {
  now(): number;
  wall(): number;
}

export class ClusterTime {
  readonly #own: OwnClock;
  readonly #host: string;
  readonly #startedMs: number;
  /** The latest readings of the other replicas' or hosts' clocks. */
  readonly #votes = new Map<string, Sample>();
  #agreed: Sample = { offsetMs: Number.NEGATIVE_INFINITY, untilMs: Number.NEGATIVE_INFINITY };
  #beaconMs = Number.NEGATIVE_INFINITY;
  /** Since when messages have shown a step back that is not confirmed yet. */
  #earlierSinceMs: number | undefined;
  #isOwnWrong = false;

  /** @param host the name of this machine */
  constructor(own: OwnClock, host: string) {
    this.#host = host;
    this.#own = own;
    this.#startedMs = own.now();
  }

  /** Returns the wall time to use (CT1). It replaces `wall` in the clock port of a role. */
  readonly wall = (): number => {
    const ownMs = this.#own.wall();
    const agreedMs = this.#agreedMs() ?? ownMs;
    // There are two limits, so that a clock near one does not make the time jump back and forth.
    this.#isOwnWrong = Math.abs(ownMs - agreedMs) > (this.#isOwnWrong ? MAX_SKEW_MS / 2 : MAX_SKEW_MS);
    return this.#isOwnWrong ? agreedMs : ownMs;
  };

  /** Whether the process has just started, and its clock has not been compared yet. */
  get isPending(): boolean {
    return !Number.isFinite(this.#agreed.offsetMs) && this.#own.now() - this.#startedMs < START_MS;
  }

  /**
   * Whether a process that does not decode every beacon should decode the next. It should at intervals, and
   * while its clock and the agreed time disagree, because the machine may have been suspended.
   */
  get needsBeacon(): boolean {
    if (this.#own.now() - this.#beaconMs >= RENEW_MS || this.#earlierSinceMs !== undefined) return true;
    const ownMs = this.#own.wall();
    return Math.abs((this.#agreedMs() ?? ownMs) - ownMs) > MAX_SKEW_MS;
  }

  reading(): ClockReading {
    return { wallMs: this.#own.wall(), agreedMs: this.#agreedMs() };
  }

  /**
   * Data planes and workers call this with a beacon's time, which is undefined if the leader knows no agreed
   * one.
   */
  onBeacon(wallMs: number | undefined): void {
    this.#beaconMs = this.#own.now();
    if (wallMs !== undefined) this.#adopt(wallMs);
  }

  /**
   * Replicas call this with the times in another replica's message.
   * @param replicas the number of the cluster's replicas. CT4 depends on it, and not on how many respond, so
   * the two that remain of three continue with the time that a majority has agreed on
   */
  onReplica(id: string, { wallMs, agreedMs = this.#agreedMs() }: ClockReading, replicas: number): void {
    this.#vote(id, wallMs, VOTE_MS);
    this.#agree(agreedMs, replicas);
  }

  /**
   * A single replica calls this with the clocks that workers and data planes report. Each host counts once
   * (CT3).
   */
  onHost(host: string, wallMs: number): void {
    if (host === this.#host) return;
    this.#vote(`host ${host}`, wallMs, SILENCE_MS);
    this.#agree(this.#agreedMs(), this.#votes.size + 1);
  }

  #vote(voter: string, wallMs: number, forMs: number): void {
    const nowMs = this.#own.now();
    for (const [other, { untilMs }] of this.#votes) if (nowMs > untilMs) this.#votes.delete(other);
    if (this.#votes.size >= MAX_HOSTS && !this.#votes.has(voter)) return;
    this.#votes.set(voter, { offsetMs: wallMs - nowMs, untilMs: nowMs + forMs });
  }

  /**
   * Takes the median. Of two in the middle that differ, it takes the one nearer to the time agreed before
   * (CT2).
   */
  #agree(agreedMs: number | undefined, clocks: number): void {
    const nowMs = this.#own.now();
    const ownMs = this.#own.wall();
    const times = [ownMs];
    for (const { offsetMs } of this.#votes.values()) times.push(nowMs + offsetMs);
    times.sort((a, b) => a - b);
    const lower = times[Math.floor((times.length - 1) / 2)] ?? ownMs;
    const upper = times[Math.floor(times.length / 2)] ?? ownMs;
    // Of two clocks that disagree, neither counts: either may have drifted (CT4).
    if (clocks === 2 && upper - lower > MAX_SKEW_MS) this.#agreed = { ...this.#agreed, untilMs: nowMs };
    else if (agreedMs !== undefined) this.#adopt(agreedMs - lower <= upper - agreedMs ? lower : upper);
    else if (upper - lower <= MAX_SKEW_MS) this.#adopt(lower);
  }

  #agreedMs(): number | undefined {
    const nowMs = this.#own.now();
    const { offsetMs, untilMs } = this.#agreed;
    return nowMs < untilMs ? Math.round(nowMs + offsetMs) : undefined;
  }

  #adopt(wallMs: number): void {
    const nowMs = this.#own.now();
    // An expired offset counts here too, since a pause may be longer than its lifetime.
    const isStepBack = wallMs < nowMs + this.#agreed.offsetMs - MAX_SKEW_MS;
    const isOwnWrong = Math.abs(wallMs - this.#own.wall()) > MAX_SKEW_MS;
    if (isStepBack && isOwnWrong) {
      this.#earlierSinceMs ??= nowMs;
      if (nowMs - this.#earlierSinceMs < CONFIRM_MS) return;
    }
    this.#earlierSinceMs = undefined;
    // After a suspension of the machine, the wall clock is right but seems to have jumped. So if that clock
    // is right now, the agreed time expires soon unless further messages confirm it. Otherwise it lasts long.
    this.#agreed = { offsetMs: wallMs - nowMs, untilMs: nowMs + (isOwnWrong ? HOLD_MS : SILENCE_MS) };
  }
}
