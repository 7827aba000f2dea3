/**
 * The leader's cache of the artifacts that it has recently confirmed to be on a majority of replicas.
 * artifacts.ts uses it, so that a deployment right after an upload need not ask the members again.
 *
 *   AC1  Confirmations of another term do not count, because members may have lost their disks since.
 *   AC2  A confirmation is valid for `keepMs`, less than half the time for which members keep an artifact
 *        that no function names (sweeper.ts).
 *   AC3  The cache has at most `digests` confirmations. Without one, the members are asked again.
 */
import { assert } from '../../lib/assert.ts';
import type { Digest } from '../../lib/ids.ts';

export interface ConfirmationLimits {
  readonly digests: number;
  readonly keepMs: number;
}

export class ArtifactConfirmations {
  readonly #limits: ConfirmationLimits;
  /** The monotonic time of each confirmation. The map's order is that of their addition. */
  readonly #confirmedMs = new Map<Digest, number>();
  #term = 0;

  constructor(limits: ConfirmationLimits) {
    assert(limits.digests > 0, 'something is remembered');
    this.#limits = limits;
  }

  /**
   * Records a confirmation.
   * @param askedMs the time at which the members were asked, not that of their responses (AC2)
   */
  add(digest: Digest, term: number, askedMs: number): void {
    if (term < this.#term) return;
    this.#enter(term);
    this.#confirmedMs.delete(digest);
    this.#confirmedMs.set(digest, askedMs);
    if (this.#confirmedMs.size <= this.#limits.digests) return;
    const [oldest] = this.#confirmedMs.keys();
    assert(oldest !== undefined, 'a full memory has an oldest entry');
    this.#confirmedMs.delete(oldest);
  }

  has(digest: Digest, term: number, nowMs: number): boolean {
    this.#enter(term);
    const confirmedMs = this.#confirmedMs.get(digest);
    return confirmedMs !== undefined && nowMs - confirmedMs < this.#limits.keepMs;
  }

  /** Forgets the confirmations of earlier terms, because members may have lost their disks since (AC1). */
  #enter(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#confirmedMs.clear();
  }
}
