/**
 * A data plane's totals of requests by revision, which it exports at `/metrics`. request-meter.ts updates
 * them. Prometheus counts only the growth between two samples of a series, so a revision should have its
 * series before its requests arrive.
 *
 *   RM1  At most `limits.revisionSeries` revisions have totals of their own. Those with recent requests come
 *        first, and share one set if there are too many.
 *   RM2  The remaining room goes to revisions that callers can reach, by the time of their last request or
 *        deployment.
 *   RM3  A revision that loses its totals keeps its count of errors.
 */
import type { RevisionId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

/** The upper bounds of the exported histogram's buckets, up to the longest `timeoutMs`. */
export const LATENCY_BOUNDS_MS: readonly number[] = [
  1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 120_000, 300_000,
  900_000, 3_600_000,
];

/** The index of the 5xx statuses in `byClass`. */
const ERROR_CLASS = 4;

export class Totals {
  /** The counts by class of status, with 1xx at index 0. */
  readonly byClass: Float64Array = new Float64Array(5);
  /** The counts by bucket, which are not cumulative. The last bucket has no upper bound. */
  readonly byLatency: Float64Array = new Float64Array(LATENCY_BOUNDS_MS.length + 1);
  sumMs = 0;
  abandoned = 0;
  coldStarts = 0;
  rateLimited = 0;

  addStatus(status: number): void {
    addOne(this.byClass, Math.min(ERROR_CLASS, Math.max(0, Math.floor(status / 100) - 1)));
  }

  addLatency(ms: number): void {
    let at = 0;
    while (ms > (LATENCY_BOUNDS_MS[at] ?? Number.POSITIVE_INFINITY)) at++;
    addOne(this.byLatency, at);
    this.sumMs += ms;
  }
}

export class RevisionTotals {
  /** The totals that revisions share if they find no room for their own (RM1). */
  readonly shared: Totals = new Totals();
  readonly #recent = new Map<RevisionId, Totals>();
  /** The totals of revisions without recent requests (RM2). The first one loses its totals first. */
  readonly #idle = new Map<RevisionId, Totals>();
  /** The errors of up to `limits.idleSeries` revisions that have lost their totals, oldest first (RM3). */
  readonly #errors = new Map<RevisionId, number>();

  /** The revisions with recent requests and totals of their own. */
  get recent(): ReadonlyMap<RevisionId, Totals> {
    return this.#recent;
  }

  get idle(): ReadonlyMap<RevisionId, Totals> {
    return this.#idle;
  }

  /**
   * Whether all room is taken, so that the next revision with a request may have to use the shared totals.
   */
  get isFull(): boolean {
    return this.#recent.size + this.#idle.size >= limits.revisionSeries;
  }

  /** Returns the count of errors of a revision without totals of its own. */
  errorsOf(revision: RevisionId): number {
    return this.#errors.get(revision) ?? 0;
  }

  /** Returns the totals for a revision that has a request, and is not among the recent ones. */
  activate(revision: RevisionId): Totals {
    const totals = this.#takeIdle(revision);
    if (totals !== undefined) this.#recent.set(revision, totals);
    return totals ?? this.shared;
  }

  /** Call this when the revision's last request is no longer recent. */
  deactivate(revision: RevisionId): void {
    const totals = this.#recent.get(revision);
    this.#recent.delete(revision);
    if (totals !== undefined) this.#idle.set(revision, totals);
  }

  /**
   * Gives the remaining room to revisions without recent requests (RM2).
   * @param reachable the revisions that callers can reach, in the order in which they get free room
   * @param deployed those of them whose functions have changed since the last call, which displace others
   */
  prepare(reachable: ReadonlySet<RevisionId>, deployed: readonly RevisionId[]): void {
    for (const revision of this.#idle.keys()) if (!reachable.has(revision)) this.#drop(revision);
    for (const revision of deployed.slice(0, limits.revisionSeries).reverse()) {
      const totals = this.#recent.has(revision) ? undefined : this.#takeIdle(revision);
      if (totals !== undefined) this.#idle.set(revision, totals);
    }
    const before = [...this.#idle];
    for (const revision of reachable) {
      if (this.isFull) break;
      if (!this.#recent.has(revision) && !this.#idle.has(revision))
        this.#idle.set(revision, this.#create(revision));
    }
    // The earlier entries move to the end, so that those which have only filled free room lose it first.
    for (const [revision, totals] of before) {
      this.#idle.delete(revision);
      this.#idle.set(revision, totals);
    }
  }

  /**
   * Removes the revision's totals from the idle ones, or makes room for new ones. Returns undefined if all
   * room is in use.
   */
  #takeIdle(revision: RevisionId): Totals | undefined {
    const ofIdle = this.#idle.get(revision);
    if (this.#idle.delete(revision)) return ofIdle;
    if (this.isFull) {
      const [oldest] = this.#idle.keys();
      if (oldest === undefined) return undefined;
      this.#drop(oldest);
    }
    return this.#create(revision);
  }

  #create(revision: RevisionId): Totals {
    const totals = new Totals();
    totals.byClass[ERROR_CLASS] = this.errorsOf(revision);
    this.#errors.delete(revision);
    return totals;
  }

  #drop(revision: RevisionId): void {
    const errors = this.#idle.get(revision)?.byClass[ERROR_CLASS] ?? 0;
    this.#idle.delete(revision);
    if (errors > 0) this.#errors.set(revision, errors);
    for (const oldest of this.#errors.keys()) {
      if (this.#errors.size <= limits.idleSeries) break;
      this.#errors.delete(oldest);
    }
  }
}

function addOne(counts: Float64Array, at: number): void {
  counts[at] = (counts[at] ?? 0) + 1;
}
