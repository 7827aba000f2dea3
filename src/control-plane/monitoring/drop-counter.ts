/**
 * Keeps a malformed message from stopping a replica. The Raft driver and the leader's inbox handle their
 * messages through `guard`, which drops one that fails. Drops are counted by kind for the metrics, and only
 * the first of each kind is logged.
 */
import { AssertionError } from '../../lib/assert.ts';
import { explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';

export class DropCounter {
  readonly #logger: Logger;
  readonly #counts = new Map<string, number>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /**
   * Runs the work on one message, and drops the message if the work throws.
   * @throws AssertionError of the work, because then the state is broken, not the message
   */
  guard(kind: string, from: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      const count = (this.#counts.get(kind) ?? 0) + 1;
      this.#counts.set(kind, count);
      if (count === 1)
        this.#logger.warn(
          { kind, from, error: explain(error) },
          'message dropped; further drops are counted but not logged',
        );
    }
  }

  counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }
}
