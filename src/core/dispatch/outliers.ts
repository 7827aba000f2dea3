/**
 * Outlier detection finds a sandbox that fails while its siblings, the other sandboxes of its revision,
 * succeed. health.ts then ejects it, so that it gets no requests for a while, or has the leader replace it.
 * The model is Envoy's, with one test instead of its thresholds: the difference between the failure rates
 * must be too large for chance (docs/internals/adr/0053-health.md).
 *
 *   OL1  A sandbox is an outlier only if a sibling has succeeded with a request that was sent after its
 *        failures began.
 *   OL2  So sandboxes that fail alike are no outliers, and neither is the last one that serves.
 *   OL3  An abandoned request can eject a sandbox for a while, but only a failed one can have it replaced.
 *   OL4  If the siblings fail while it is ejected, the requests are the cause, and its failures are
 *        forgotten.
 *   OL5  A sandbox that has never worked may be loading, if it returns 503 or if another such sandbox was
 *        replaced before it. It is then replaced only after `limits.loadMs`.
 *
 * A request fails if it gets a status from 500 up or a gRPC status of a server's failure, times out, or loses
 * its connection. Callers with a session stay at an outlier, and their failures have it replaced only if it
 * fails for every caller.
 */
import { limits } from '../../lib/limits.ts';

/**
 * `failed` is a server error or a broken connection, and `unavailable` is status 503. `abandoned` means that
 * the caller left before the response.
 */
export type Outcome = 'succeeded' | 'failed' | 'timeout' | 'unavailable' | 'abandoned';

/** `eject` means that the siblings are used for a while, and `replace` that the sandbox has not recovered. */
export type Verdict = 'keep' | 'eject' | 'replace';

/** Counts are halved at this size, so that recent requests decide. */
const SAMPLE_SIZE = 64;
const MIN_FAILURES = 5;
/** This many successes in a row end an episode of failures. */
const RECOVERY_SUCCESSES = 8;
/** At most this many siblings are compared, which bounds the work for each failure in a large revision. */
const MAX_SIBLINGS = 32;
/**
 * The log-likelihood ratio from which a difference counts. Sandboxes with equal failure rates reach it with a
 * probability of about 1e-8.
 */
const MIN_EVIDENCE = 16;

interface Counts {
  requests: number;
  failures: number;
}

/** The requests from a failure until the sandbox has recovered. */
interface Episode extends Counts {
  /** The beginning of the episode, or the latest ejection. A sibling must have succeeded since then (OL1). */
  sinceMs: number;
  firstEjectedMs: number | undefined;
}

interface Siblings extends Counts {
  readonly members: Outcomes[];
  /** When the latest request was sent that succeeded at one of them. */
  succeededMs: number;
  /** Whether at least half of them have failed repeatedly, and not recovered. */
  areFailing: boolean;
}

/** The recent outcomes of one sandbox at one data plane. */
export class Outcomes {
  readonly #recent: Counts = { requests: 0, failures: 0 };
  #episode: Episode | undefined = undefined;
  #successesInARow = 0;
  #hasWorked = false;
  /**
   * The first sibling that was replaced without having worked. If that happens twice, the function may just
   * be slow to load (OL5).
   */
  #failedStart: Outcomes | undefined = undefined;
  /** When its latest successful request was sent. */
  #succeededMs = Number.NEGATIVE_INFINITY;

  /** Whether the sandbox was ejected, and has not recovered. */
  get isOutlier(): boolean {
    return this.#episode?.firstEjectedMs !== undefined;
  }

  /** Whether the sandbox has failed, and has not recovered. */
  get isFailing(): boolean {
    return this.#episode !== undefined;
  }

  /** Whether the sandbox has ever had `RECOVERY_SUCCESSES` successes in a row. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  get hasSucceeded(): boolean {
    return this.#succeededMs > Number.NEGATIVE_INFINITY;
  }

  /** Whether the sandbox is failing, and no request has succeeded since that began. */
  get onlyFails(): boolean {
    return this.#episode !== undefined && this.#episode.failures === this.#episode.requests;
  }

  succeeded(sentMs: number): void {
    count(this.#recent, 0);
    this.#succeededMs = Math.max(this.#succeededMs, sentMs);
    if (++this.#successesInARow >= RECOVERY_SUCCESSES) {
      this.#episode = undefined;
      this.#hasWorked = true;
    } else if (this.#episode !== undefined) count(this.#episode, 0);
  }

  /**
   * Records a failure, and decides what happens to the sandbox.
   * @param siblings the other sandboxes that serve the revision
   */
  failed(outcome: Exclude<Outcome, 'succeeded'>, siblings: Iterable<Outcomes>, nowMs: number): Verdict {
    const episode = (this.#episode ??= {
      requests: 0,
      failures: 0,
      sinceMs: nowMs,
      firstEjectedMs: undefined,
    });
    count(this.#recent, 1);
    count(episode, 1);
    this.#successesInARow = 0;
    if (episode.failures < MIN_FAILURES) return 'keep';
    const others = Outcomes.#pool(siblings);
    if (evidence(episode, others) < MIN_EVIDENCE) {
      episode.firstEjectedMs = undefined;
      return 'keep';
    }
    if (others.succeededMs < episode.sinceMs) return 'keep';
    episode.sinceMs = nowMs;
    episode.firstEjectedMs ??= nowMs;
    const isRepeated = others.members.some((sibling) => (sibling.#failedStart ?? this) !== this);
    const mayBeLoading = !this.#hasWorked && (outcome === 'unavailable' || isRepeated);
    const isOverdue =
      nowMs - episode.firstEjectedMs >= (mayBeLoading ? limits.loadMs : limits.outlierRecoveryMs);
    if (!isOverdue || outcome === 'abandoned') return 'eject';
    if (!this.#hasWorked) for (const sibling of others.members) sibling.#failedStart ??= this;
    return 'replace';
  }

  /**
   * Call this when the sandbox's ejection has ended. Its failures are forgotten if the siblings now fail too
   * (OL4).
   */
  resume(siblings: Iterable<Outcomes>): void {
    if (this.isOutlier && Outcomes.#pool(siblings).areFailing) this.#episode = undefined;
  }

  /** Whether the siblings are failing too, and none has succeeded since this sandbox began to fail. */
  sharesFailure(siblings: Iterable<Outcomes>): boolean {
    const { areFailing, succeededMs } = Outcomes.#pool(siblings);
    return areFailing && this.#episode !== undefined && succeededMs < this.#episode.sinceMs;
  }

  /** Sums the counts of the siblings. Other outliers are left out, because they would hide this one. */
  static #pool(siblings: Iterable<Outcomes>): Siblings {
    const pool: Siblings = {
      members: [],
      requests: 0,
      failures: 0,
      succeededMs: Number.NEGATIVE_INFINITY,
      areFailing: false,
    };
    let failing = 0;
    for (const sibling of siblings) {
      if (sibling.isOutlier) continue;
      // A failing sibling counts only with its episode, because its earlier successes prove nothing about the
      // present.
      const counts = sibling.#episode ?? sibling.#recent;
      pool.requests += counts.requests;
      pool.failures += counts.failures;
      pool.succeededMs = Math.max(pool.succeededMs, sibling.#succeededMs);
      if ((sibling.#episode?.failures ?? 0) > 1) failing++;
      if (pool.members.push(sibling) === MAX_SIBLINGS) break;
    }
    pool.areFailing = failing > 0 && failing >= pool.members.length / 2;
    return pool;
  }
}

function count(counts: Counts, failures: 0 | 1): void {
  counts.requests++;
  counts.failures += failures;
  if (counts.requests < SAMPLE_SIZE) return;
  counts.requests /= 2;
  counts.failures /= 2;
}

/**
 * Returns the log-likelihood ratio of two failure rates against a common one, as in the G-test. It is 0
 * unless `own` has the higher rate.
 */
function evidence(own: Counts, others: Counts): number {
  if (own.failures * others.requests <= others.failures * own.requests) return 0;
  const both = { requests: own.requests + others.requests, failures: own.failures + others.failures };
  return logLikelihood(own) + logLikelihood(others) - logLikelihood(both);
}

function logLikelihood({ requests, failures }: Counts): number {
  const term = (part: number): number => (part > 0 ? part * Math.log(part / requests) : 0);
  return term(failures) + term(requests - failures);
}
