/**
 * Node accepts one connection of a listener in a turn of its loop, and a turn takes as long as all requests that have arrived. Callers that
 * connect together would wait for seconds. So while connections come, what has been read waits: then a turn is short.
 */

/** Requests wait no longer than this. */
const LIMIT_MS = 5;

export class Arrivals {
  #count = 0;
  #waiting: (() => void)[] | undefined = undefined;

  /** A connection was accepted. */
  accepted(): void {
    this.#count++;
    if (this.#waiting !== undefined) return;
    this.#waiting = [];
    const untilMs = performance.now() + LIMIT_MS;
    let before = 0;
    const look = (): void => {
      if (this.#count === before || performance.now() >= untilMs) return this.#release();
      before = this.#count;
      setImmediate(look);
    };
    setImmediate(look);
  }

  get areComing(): boolean {
    return this.#waiting !== undefined;
  }

  /** Calls it when no more come. */
  postpone(read: () => void): void {
    this.#waiting?.push(read);
  }

  #release(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const read of waiting) read();
  }
}
