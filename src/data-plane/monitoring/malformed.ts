/**
 * Decodes messages from the bus for the parts of a data plane, so that a malformed one costs only that
 * message. It is dropped and counted, and only the first of each kind is logged.
 */
import { explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import type { Counter } from './instruments.ts';

export class MalformedMessages {
  readonly #logger: Logger;
  readonly #counter: Counter;
  readonly #seen = new Set<string>();

  constructor(logger: Logger, counter: Counter) {
    this.#logger = logger;
    this.#counter = counter;
  }

  /** Returns the decoded message, or undefined if the bytes are malformed. */
  decode<T>(
    kind: string,
    subject: string,
    bytes: Uint8Array,
    decode: (bytes: Uint8Array) => T,
  ): T | undefined {
    try {
      return decode(bytes);
    } catch (error) {
      this.#counter.inc(kind);
      if (!this.#seen.has(kind)) {
        this.#seen.add(kind);
        this.#logger.warn(
          { kind, subject, error: explain(error) },
          'dropping malformed messages of this kind',
        );
      }
      return undefined;
    }
  }
}
