/**
 * Turns a request to the leader state into a promise, for leadership.ts. The leader state is synchronous, and
 * returns its result later in an effect. So each request gets a number, and the effect with that number
 * settles its promise.
 */
export class Pending<T> {
  readonly #waiting = new Map<number, (result: T) => void>();
  #last = 0;

  /**
   * Begins a request.
   * @param ask passes the number to the leader, which may settle it at once
   */
  begin(ask: (id: number) => void): Promise<T> {
    return new Promise((resolve) => {
      const id = ++this.#last;
      this.#waiting.set(id, resolve);
      ask(id);
    });
  }

  settle(id: number, result: T): void {
    this.#waiting.get(id)?.(result);
    this.#waiting.delete(id);
  }

  settleAll(result: T): void {
    for (const id of this.#waiting.keys()) this.settle(id, result);
  }
}
