/**
 * Remembers the outcomes of recent commands by their request id, so that a retry with the same id takes
 * effect once. metadata-state.ts consults it before it applies a command. An id's base is a commit index that
 * the client read before its request, and a fingerprint is a hash of the command.
 *
 *   RQ1  The table has at most `limits.requestIds` ids, and evicts the one with the lowest index first.
 *   RQ2  An unknown id whose base is at or below the highest evicted index is refused, because it may have
 *        been evicted.
 *   RQ3  A known id with another command is refused.
 */
import { assert } from '../../lib/assert.ts';
import type { MetadataOutcome, RequestId } from '../model/metadata.ts';

export interface RememberedRequest {
  readonly id: RequestId;
  readonly index: number;
  /** The command's fingerprint, by which RQ3 is checked. */
  readonly fingerprint: number;
  readonly outcome: MetadataOutcome;
}

/**
 * `expired` is the refusal of RQ2, and `reused` that of RQ3. `repeated` is a retry, which gets the first
 * outcome.
 */
export type RequestVerdict =
  | { readonly kind: 'new' }
  | { readonly kind: 'expired' }
  | { readonly kind: 'reused' }
  | { readonly kind: 'repeated'; readonly outcome: MetadataOutcome };

const keyOf = (id: RequestId): string => `${id.base}-${id.nonce}`;

export class RequestTable {
  readonly #capacity: number;
  /** The requests, in the order of their log indexes. */
  readonly #requests: Map<string, RememberedRequest>;
  #evictedIndex: number;

  constructor(capacity: number, requests: readonly RememberedRequest[] = [], evictedIndex = 0) {
    assert(capacity > 0, 'the table holds something');
    this.#capacity = capacity;
    this.#requests = new Map(requests.map((request) => [keyOf(request.id), request]));
    this.#evictedIndex = evictedIndex;
  }

  get evictedIndex(): number {
    return this.#evictedIndex;
  }

  get size(): number {
    return this.#requests.size;
  }

  has(id: RequestId): boolean {
    return this.#requests.has(keyOf(id));
  }

  indexOf(id: RequestId): number | undefined {
    return this.#requests.get(keyOf(id))?.index;
  }

  outcomeOf(id: RequestId): MetadataOutcome | undefined {
    return this.#requests.get(keyOf(id))?.outcome;
  }

  judge(id: RequestId, fingerprint: number): RequestVerdict {
    const known = this.#requests.get(keyOf(id));
    if (known !== undefined) {
      return known.fingerprint === fingerprint
        ? { kind: 'repeated', outcome: known.outcome }
        : { kind: 'reused' };
    }
    return this.#evictedIndex > 0 && id.base <= this.#evictedIndex ? { kind: 'expired' } : { kind: 'new' };
  }

  /** Stores a request. Returns the one that was evicted for it, if any (RQ1). */
  remember(request: RememberedRequest): RememberedRequest | undefined {
    this.#requests.set(keyOf(request.id), request);
    if (this.#requests.size <= this.#capacity) return undefined;
    const oldest = this.#requests.entries().next().value;
    assert(oldest !== undefined, 'a full table has an oldest entry');
    this.#requests.delete(oldest[0]);
    this.#evictedIndex = oldest[1].index;
    return oldest[1];
  }

  list(): readonly RememberedRequest[] {
    return [...this.#requests.values()];
  }
}
