/** Counts the leader's own calls from their admission until its index has them, so that concurrent submits do not exceed a backlog limit. */
import type { FunctionUid } from '../../lib/ids.ts';

export class Unindexed {
  total = 0;
  readonly #counts = new Map<FunctionUid, number>();
  /** In the order in which their writes ended. */
  readonly #written = new Set<{ readonly uid: FunctionUid; readonly seq: number }>();

  of(uid: FunctionUid): number {
    return this.#counts.get(uid) ?? 0;
  }

  admitted(uid: FunctionUid): void {
    this.#add(uid, 1);
  }

  /** @param seq of its record; 0: none was written */
  written(uid: FunctionUid, seq: number): void {
    if (seq === 0) this.#add(uid, -1);
    else this.#written.add({ uid, seq });
  }

  /** The index has all records up to `seq`. */
  indexed(seq: number): void {
    for (const call of this.#written) {
      if (call.seq > seq) return;
      this.#written.delete(call);
      this.#add(call.uid, -1);
    }
  }

  #add(uid: FunctionUid, change: number): void {
    const count = this.of(uid) + change;
    this.total += change;
    if (count === 0) this.#counts.delete(uid);
    else this.#counts.set(uid, count);
  }
}
