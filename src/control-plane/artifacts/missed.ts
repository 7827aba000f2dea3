/**
 * Fetches the artifacts of deployments that a replica has missed, because it was down or cut off, or its disk
 * was full. artifacts.ts calls it periodically on every replica. It does work only if a function has changed,
 * or an artifact is still missing.
 */
import type { Digest } from '../../lib/ids.ts';
import { Slices } from '../../lib/slices.ts';
import type { Clock } from '../../ports/system.ts';
import type { SweeperView } from './sweeper.ts';

/**
 * The range of the pause after a failure, which doubles each time. An artifact that does not fit would
 * otherwise be transferred without end.
 */
const PAUSE_MS = { first: 1_000, longest: 60_000 } as const;

export interface MissedView extends Pick<SweeperView, 'named' | 'specIndex' | 'isCurrent'> {
  readonly hasFailedDisk?: () => boolean;
}

/** Fetches artifacts, and returns those that are still missing and that another replica may have. */
type HoldAll = (digests: readonly Digest[]) => Promise<readonly Digest[]>;

export class MissedArtifacts {
  readonly #clock: Clock;
  readonly #view: MissedView;
  readonly #holdAll: HoldAll;
  /**
   * The artifacts of all revisions that were present, or lost for good, at the last look. They are not
   * checked again here. The periodic sweep of the disk (sweeper.ts) finds those that go missing later.
   */
  #settled: ReadonlySet<Digest> = new Set();
  /**
   * The position in Raft's log of the functions' last change, as of the last look that left nothing missing.
   */
  #specIndex = -1;
  #pauseMs = 0;
  #triedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, view: MissedView, holdAll: HoldAll) {
    this.#clock = clock;
    this.#view = view;
    this.#holdAll = holdAll;
  }

  /** Fetches the missing artifacts, if that is due. Calls must not overlap. */
  async fetch(): Promise<void> {
    const view = this.#view;
    if (!view.isCurrent() || view.hasFailedDisk?.() === true) {
      this.#pauseMs = 0;
      return;
    }
    const specIndex = view.specIndex();
    if (specIndex === this.#specIndex || this.#clock.now() - this.#triedMs < this.#pauseMs) return;
    const named = new Set<Digest>();
    const unsettled: Digest[] = [];
    const slices = new Slices(this.#clock);
    for (const digest of view.named()) {
      named.add(digest);
      if (!this.#settled.has(digest)) unsettled.push(digest);
      if (slices.count()) await slices.pause();
    }
    const missing = await this.#holdAll(unsettled);
    for (const digest of missing) named.delete(digest);
    this.#settled = named;
    this.#triedMs = this.#clock.now();
    if (missing.length === 0) this.#specIndex = specIndex;
    this.#pauseMs =
      missing.length === 0 ? 0 : Math.min(2 * this.#pauseMs || PAUSE_MS.first, PAUSE_MS.longest);
  }
}
