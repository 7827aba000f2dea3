/**
 * An index from a revision to the workers that report a count for it, which is the number of its sandboxes in
 * a worker's first report to a new leader. The count stands in for the sandboxes until the worker's
 * inventory, the full list, arrives, so that the leader does not start them again.
 *
 * roster.ts calls `update` after each report. Scaling calls `of`, so that a decision about one revision
 * visits only the workers that have counted it.
 */
import type { RevisionId } from '../../../lib/ids.ts';
import type { RevisionCounts } from '../../model/messages/worker-report.ts';

/** The part of a worker's record that this index reads. */
export interface Reporter {
  readonly view: { readonly hasInventory: boolean; readonly counts: readonly RevisionCounts[] };
}

interface Report<Worker> {
  readonly worker: Worker;
  readonly counts: readonly RevisionCounts[];
}

const NOTHING: readonly never[] = [];
const MAX_ENDED_PER_CURRENT = 16;

export class CountIndex<Worker extends Reporter> {
  readonly #current = new Map<Worker, Report<Worker>>();
  /**
   * A list keeps ended reports until it is read, or until nearly all have ended: most lists are never read.
   */
  readonly #byRevision = new Map<RevisionId, Report<Worker>[]>();
  #ended = 0;

  /** Workers that have reported a count for it and have not sent their inventory. */
  of(id: RevisionId): readonly Worker[] {
    const reports = this.#byRevision.get(id)?.filter((report) => this.#current.get(report.worker) === report);
    if (reports === undefined) return NOTHING;
    this.#byRevision.set(id, reports);
    return reports.map(({ worker }) => worker);
  }

  /**
   * Call this when a worker's view may have changed. It is cheap if the counts are the same. @returns whether
   * they have changed
   */
  update(worker: Worker): boolean {
    const counts = worker.view.hasInventory ? NOTHING : worker.view.counts;
    const before = this.#current.get(worker)?.counts ?? NOTHING;
    if (counts === before || counts.length + before.length === 0) return false;
    if (this.#current.delete(worker)) this.#ended++;
    if (this.#ended > MAX_ENDED_PER_CURRENT * this.#current.size) this.#rebuild();
    if (counts.length > 0) this.#add({ worker, counts });
    return true;
  }

  #rebuild(): void {
    this.#ended = 0;
    this.#byRevision.clear();
    for (const report of this.#current.values()) this.#add(report);
  }

  #add(report: Report<Worker>): void {
    this.#current.set(report.worker, report);
    for (const { revision } of report.counts) {
      const reports = this.#byRevision.get(revision);
      if (reports === undefined) this.#byRevision.set(revision, [report]);
      else if (reports.at(-1) !== report) reports.push(report);
    }
  }
}
