/**
 * Postpones the handling of requests for a few milliseconds while new connections keep arriving. front.ts
 * reports each accepted connection, and caller-connection.ts postpones the bytes that it reads meanwhile.
 *
 * Node accepts only one connection of a listening socket per turn of its event loop, and a turn lasts until
 * all requests that have arrived are handled. So if many callers connect at once under load, the last would
 * wait for seconds. Postponing the requests keeps the turns short, so that the connections are accepted
 * quickly.
 */

/** The wait of the requests ends in the first turn after this time, at the latest. */
const LIMIT_MS = 5;

export class Arrivals {
  #count = 0;
  #waiting: (() => void)[] | undefined = undefined;

  /** Notes an accepted connection. Reads are postponed until a turn passes without one, or for `LIMIT_MS`. */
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

  /** Whether connections are arriving, so that reads should be postponed. */
  get areComing(): boolean {
    return this.#waiting !== undefined;
  }

  /** Calls `read` when the wait is over. Call this only while `areComing` is true. */
  postpone(read: () => void): void {
    this.#waiting?.push(read);
  }

  #release(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const read of waiting) read();
  }
}
