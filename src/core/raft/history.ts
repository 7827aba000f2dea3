/**
 * Detects replicas that have applied different commands. Raft compares entries only by index and term, and
 * replicas whose directories come from old copies can use both again for other commands. So each message also
 * has a mark: a hash of the commands that its sender has applied. The replica that has applied more can check
 * it. raft-driver.ts does that, and divergence.ts acts on the result.
 */

export interface HistoryMark {
  /** The index of the last applied entry, or 0 if there is none. */
  readonly index: number;
  readonly hash: number;
  /**
   * Identifies the copy of the state from which an operator recovered the cluster in this epoch. It is 0 if
   * there is none, or if it is unknown.
   */
  readonly origin: number;
}

/**
 * The number of recent hashes that are remembered. A replica that is further behind is checked once it has
 * come this close.
 */
const MAX_HASHES = 65_536;

export class AppliedHistory {
  /** A ring buffer of hashes, whose first slot was for `#firstIndex`. */
  #hashes = [0];
  #firstIndex = 0;
  #lastIndex = 0;

  /**
   * Call this for each applied entry, and for a snapshot.
   * @param commandsHash the hash of the commands up to `index`
   */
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

  /**
   * Whether the mark proves that its sender has another history. A mark that cannot be checked proves
   * nothing.
   */
  contradicts({ index, hash, origin }: HistoryMark, ownOrigin: number): boolean {
    if (origin !== 0 && ownOrigin !== 0 && origin !== ownOrigin) return true;
    const isKnown = index <= this.#lastIndex && index > this.#lastIndex - this.#hashes.length;
    return isKnown && this.#hashes[this.#slotOf(index)] !== hash;
  }

  #slotOf(index: number): number {
    return (index - this.#firstIndex) % MAX_HASHES;
  }
}
