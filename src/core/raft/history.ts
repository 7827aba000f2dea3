/**
 * Raft compares entries only by index and term. Directories from old copies can use both again for other commands, so each message also has
 * a hash of the commands that its sender has applied. The replica that has applied more can check it.
 */

export interface HistoryMark {
  /** The last applied entry; 0: none. */
  readonly index: number;
  readonly hash: number;
  /** Identifies the copy from which the epoch was recovered; 0: none, or unknown. */
  readonly origin: number;
}

/** A replica that is further behind is checked once it has come this close. */
const KEPT_HASHES = 65_536;

export class AppliedHistory {
  /** A ring, which begins with the hash at `#firstIndex`. */
  #hashes = [0];
  #firstIndex = 0;
  #lastIndex = 0;

  /** Call it for each entry, and for a snapshot. @param commandsHash of the commands up to `index` */
  record(index: number, term: number, commandsHash: number): void {
    if (index !== this.#lastIndex + 1) {
      this.#hashes = [];
      this.#firstIndex = index;
    }
    this.#lastIndex = index;
    this.#hashes[this.#slotOf(index)] = (commandsHash + term) >>> 0;
  }

  mark(origin: number): HistoryMark {
    return { index: this.#lastIndex, hash: this.#hashes[this.#slotOf(this.#lastIndex)] ?? 0, origin };
  }

  /** False: the histories are equal as far as this replica knows. */
  contradicts({ index, hash, origin }: HistoryMark, ownOrigin: number): boolean {
    if (origin !== 0 && ownOrigin !== 0 && origin !== ownOrigin) return true;
    const isKept = index <= this.#lastIndex && index > this.#lastIndex - this.#hashes.length;
    return isKept && this.#hashes[this.#slotOf(index)] !== hash;
  }

  #slotOf(index: number): number {
    return (index - this.#firstIndex) % KEPT_HASHES;
  }
}
