/**
 * The durations of requests that a data plane has measured since it last reported them to the leader. For
 * each revision it has a histogram of the warm requests, and the last cold start. Revisions without requests
 * cost nothing.
 */
import type { RevisionId } from '../../lib/ids.ts';
import type { ColdStart, RevisionTimes } from '../model/messages/timing.ts';
import { Durations } from './durations.ts';

interface Measured {
  readonly warm: Durations;
  coldStart: ColdStart | undefined;
}

export class RequestTimes {
  readonly #revisions = new Map<RevisionId, Measured>();

  warm(revision: RevisionId, ms: number): void {
    this.#of(revision).warm.add(ms);
  }

  cold(revision: RevisionId, coldStart: ColdStart): void {
    this.#of(revision).coldStart = coldStart;
  }

  /**
   * Removes and returns the times of up to `most` revisions, first those that have been unreported for
   * longest.
   */
  take(most: number): RevisionTimes[] {
    const taken: RevisionTimes[] = [];
    for (const [revision, { warm, coldStart }] of this.#revisions) {
      if (taken.length === most) break;
      this.#revisions.delete(revision);
      const entries = [...warm.entries()];
      const buckets = entries.map(([bucket]) => bucket);
      taken.push({ revision, buckets, counts: entries.map(([, count]) => count), coldStart });
    }
    return taken;
  }

  #of(revision: RevisionId): Measured {
    return this.#revisions.getOrInsertComputed(revision, () => ({
      warm: new Durations(),
      coldStart: undefined,
    }));
  }
}
