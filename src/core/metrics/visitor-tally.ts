/**
 * Counts the responses to one revision's visitors, which are browsers that a cookie keeps on it. It also
 * finds the visitors with the most redirects and 4xx statuses (declined requests). One such visitor must not
 * decide whether a canary, a new revision on trial, is rolled back (judgement.ts). Data planes and the leader
 * both use this class.
 *
 * Its memory is bounded. An entry's rank is its number of declined requests. In a full table a newcomer with
 * declined requests replaces the entry with the lowest rank and inherits that rank, as in the Space-Saving
 * algorithm, so a frequent visitor is never kept out.
 */
import { limits } from '../../lib/limits.ts';
import {
  NO_RESPONSES,
  plus,
  type Responses,
  type VisitorCounts,
  type VisitorRow,
} from '../model/messages/request-counts.ts';

interface Entry {
  readonly row: VisitorRow;
  readonly rank: number;
}

export class VisitorTally {
  #all: Responses = NO_RESPONSES;
  readonly #entries = new Map<number, Entry>();

  add(counts: VisitorCounts): void {
    this.#all = plus(this.#all, counts);
    for (const row of counts.rows) this.#addRow(row);
  }

  counts(): VisitorCounts {
    const rows = Array.from(this.#entries.values(), ({ row }) => row);
    return { rows: rows.toSorted((a, b) => b.declined - a.declined), ...this.#all };
  }

  #addRow(row: VisitorRow): void {
    const known = this.#entries.get(row.id);
    const needsRoom = known === undefined && this.#entries.size >= limits.talliedVisitors;
    if (needsRoom && row.declined === 0) return;
    const rank = (needsRoom ? this.#evict() : (known?.rank ?? 0)) + row.declined;
    this.#entries.set(row.id, { row: { id: row.id, ...plus(known?.row ?? NO_RESPONSES, row) }, rank });
  }

  /** Removes the entry with the lowest rank, and returns that rank. */
  #evict(): number {
    const lowest = [...this.#entries.values()].reduce((a, b) => (b.rank < a.rank ? b : a));
    this.#entries.delete(lowest.row.id);
    return lowest.rank;
  }
}
