/**
 * The stream serves all functions in the order of arrival, so each operation waits behind all that are in
 * flight. While several functions use it, each has only a few there, and its others wait in this process. A
 * function that is alone has no limit, because NATS syncs larger batches then.
 */
import { limits } from '../../lib/limits.ts';
import { Windows } from './windows.ts';

/** The stream counts as shared for this long after two functions have used it in turn. */
const SHARED_MS = 2_000;

/**
 * The function of a call's record (`callKey` in wire/call-codec.ts). Undefined: it is another kind of record.
 */
export function uidOfKey(key: string): string | undefined {
  const [kind, uid] = key.split('.', 2);
  return kind === 'call' ? uid : undefined;
}

export class FairShare {
  readonly #windows = new Windows(() =>
    performance.now() < this.#sharedUntilMs ? limits.queueOperationsPerFunction : Infinity,
  );
  #lastUid: string | undefined;
  #sharedUntilMs = 0;

  /** @param key of the record; only those of calls are limited */
  run<T>(key: string, operation: () => Promise<T>): Promise<T> {
    const uid = uidOfKey(key);
    if (uid === undefined) return operation();
    if (uid !== (this.#lastUid ?? uid)) this.#sharedUntilMs = performance.now() + SHARED_MS;
    this.#lastUid = uid;
    return this.#windows.run(uid, operation);
  }
}
