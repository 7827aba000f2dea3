/**
 * A replica's Raft log in memory: the latest snapshot and the recent entries. `RaftState` (state.ts) has one,
 * and passes new entries on to the store, which writes them to disk.
 *
 *   RL1  The entries are contiguous from `firstIndex`.
 *   RL2  `durable` never exceeds the index that the store has confirmed, and falls when a suffix is replaced.
 *   RL3  Nothing at or below `commit` is ever replaced.
 */
import { assert } from '../../lib/assert.ts';
import type { LogEntry, Snapshot, SnapshotMark } from './types.ts';

export class RaftLog {
  #entries: LogEntry[];
  #snapshot: Snapshot | undefined;
  /**
   * The index and term of the entry before the first one in memory. It may be below the snapshot's index,
   * because `compact` can keep entries that the snapshot covers.
   */
  #mark: SnapshotMark;
  #durable: number;
  commit: number;

  constructor(snapshot: Snapshot | undefined, entries: readonly LogEntry[], commit: number) {
    this.#snapshot = snapshot;
    this.#mark =
      snapshot === undefined ? { index: 0, term: 0 } : { index: snapshot.index, term: snapshot.term };
    this.#entries = entries.slice();
    for (const [i, entry] of this.#entries.entries()) {
      assert(entry.index === this.#mark.index + 1 + i, `RL1: entry ${entry.index} out of place`);
    }
    this.#durable = this.lastIndex;
    this.commit = Math.max(this.#mark.index, Math.min(commit, this.lastIndex));
  }

  get firstIndex(): number {
    return this.#mark.index + 1;
  }

  get lastIndex(): number {
    return this.#mark.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#mark.term;
  }

  get durable(): number {
    return this.#durable;
  }

  get snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /**
   * Returns the entry's term, or undefined if the entry is beyond the end or compacted. The term of the last
   * compacted entry is still known.
   */
  termAt(index: number): number | undefined {
    if (index === this.#mark.index) return this.#mark.term;
    return this.#entries[index - this.#mark.index - 1]?.term;
  }

  at(index: number): LogEntry | undefined {
    return this.#entries[index - this.#mark.index - 1];
  }

  /**
   * Returns the entries from `from` to `to`, or fewer if they exceed `maxBytes`. The first is returned
   * whatever its size.
   */
  slice(from: number, to: number, maxBytes: number): LogEntry[] {
    const out: LogEntry[] = [];
    let bytes = 0;
    for (let index = from; index <= to; index++) {
      const entry = this.at(index);
      if (entry === undefined) break;
      bytes += entry.data.length + 32;
      if (out.length > 0 && bytes > maxBytes) break;
      out.push(entry);
    }
    return out;
  }

  /**
   * Appends the entries that are new, and replaces a conflicting suffix. Returns the first index written, or
   * 0 for none.
   */
  merge(entries: readonly LogEntry[]): number {
    for (const [i, entry] of entries.entries()) {
      if (this.termAt(entry.index) === entry.term) continue;
      if (entry.index <= this.lastIndex) this.#cutFrom(entry.index);
      this.#push(entries.slice(i));
      return entry.index;
    }
    return 0;
  }

  append(entry: LogEntry): void {
    this.#push([entry]);
  }

  #push(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, `RL1: entry ${entry.index} after ${this.lastIndex}`);
      this.#entries.push(entry);
    }
  }

  #cutFrom(index: number): void {
    assert(index > this.commit, `RL3: entry ${index} is committed (${this.commit})`);
    this.#entries.length = index - this.#mark.index - 1;
    this.#durable = Math.min(this.#durable, index - 1);
  }

  /**
   * Call this when the store has confirmed a batch that ended with this entry. It counts unless the entry was
   * replaced since.
   */
  confirmDurable(index: number, term: number): void {
    if (this.termAt(index) === term) this.#durable = Math.max(this.#durable, index);
  }

  commitTo(index: number): boolean {
    if (index <= this.commit) return false;
    assert(index <= this.lastIndex, `commit ${index} beyond the log's end ${this.lastIndex}`);
    this.commit = index;
    return true;
  }

  /**
   * Replaces the whole log by a snapshot from the leader. That is durable only once the store confirms it
   * (RL2).
   */
  restore(snapshot: Snapshot): void {
    assert(snapshot.index > this.commit, 'a snapshot may only move the commit index forward');
    this.#snapshot = snapshot;
    this.#mark = { index: snapshot.index, term: snapshot.term };
    this.#entries = [];
    this.#durable = Math.min(this.#durable, this.commit);
    this.commit = snapshot.index;
  }

  /**
   * Adopts a snapshot of this replica's own state, and drops the entries below `keepFrom`. It changes nothing
   * if a newer snapshot has come from the leader meanwhile. The older snapshot would end before the log's
   * first entry, so a peer that got it would still lack entries, and would be sent it again for ever.
   */
  compact(snapshot: Snapshot, keepFrom: number): void {
    assert(snapshot.index <= this.commit, 'only applied state is compacted');
    if (snapshot.index <= (this.#snapshot?.index ?? 0)) return;
    this.#snapshot = snapshot;
    const mark = Math.min(snapshot.index, keepFrom - 1);
    if (mark <= this.#mark.index) return;
    const term = this.termAt(mark);
    assert(term !== undefined, 'the mark is in the log');
    this.#entries = this.#entries.slice(mark - this.#mark.index);
    this.#mark = { index: mark, term };
  }

  /**
   * Returns the last entry at or below `index` whose term is at most `term`. So a leader can skip a whole
   * conflicting term (fast backtracking, section 3.5 of Ongaro's thesis on Raft).
   */
  findConflict(index: number, term: number): { index: number; term: number } {
    let at = Math.min(index, this.lastIndex);
    for (; at > this.#mark.index; at--) {
      const here = this.termAt(at);
      if (here !== undefined && here <= term) return { index: at, term: here };
    }
    const here = this.termAt(at) ?? 0;
    // The logs agree only below this log's first entry: the peer needs a snapshot.
    return here <= term ? { index: at, term: here } : { index: at - 1, term: 0 };
  }

  /** Whether a log that ends with this entry is at least as complete as this one. */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /**
   * Whether this log is at least as complete as one that ends with this entry. It mirrors {@link isUpToDate}.
   */
  isAtLeast(lastIndex: number, lastTerm: number): boolean {
    return this.lastTerm > lastTerm || (this.lastTerm === lastTerm && this.lastIndex >= lastIndex);
  }
}
