/**
 * A data plane's records of recent requests. Each class has a ring of its own, so that a flood of one class, such as the 404s of a scanner,
 * evicts no record of another.
 */
import { limits } from '../../lib/limits.ts';
import { RecentMap } from '../access/recent-map.ts';
import { isServerError, type EndedRequest } from './ended-request.ts';
import { bytesOfRecord, matchesQuery } from './record.ts';
import type { KeptRecord, RequestQuery, RequestRecord, RequestReply } from './record.ts';
import { TokenBucket } from '../../lib/token-bucket.ts';

/** `refusal`: the platform's 4xx, or a caller that left. */
export type RecordClass = 'error' | 'refusal' | 'slow' | 'cold' | 'sample';

class Ring {
  readonly #records: KeptRecord[] = [];
  #added = 0;

  add(record: KeptRecord): void {
    this.#records[this.#added++ % limits.requestRecords] = record;
  }

  *newestFirst(): Generator<KeptRecord> {
    for (let at = this.#added - 1; at >= this.#added - this.#records.length; at--)
      yield this.#records[at % limits.requestRecords] as KeptRecord;
  }
}

export class RecordStore {
  readonly #slowMs: number;
  readonly #rings = new Map<RecordClass, Ring>();
  /** By function, so that the requests of a quiet function are all kept. */
  readonly #samples = new RecentMap<string, TokenBucket>(limits.requestRecords);
  #seq: number;

  /** @param seq above every one of the data plane's earlier incarnations */
  constructor(slowMs: number, seq: number) {
    this.#slowMs = slowMs;
    this.#seq = seq;
  }

  /** Call once for each request. Undefined: it is not kept. */
  classify(ended: EndedRequest): RecordClass | undefined {
    if (isServerError(ended)) return 'error';
    if (ended.reason !== undefined) return 'refusal';
    if (ended.endMs - ended.arrivedMs >= this.#slowMs || ended.sends.length > 1) return 'slow';
    if (ended.isCold) return 'cold';
    const name = ended.function ?? '';
    let bucket = this.#samples.get(name);
    if (bucket === undefined) {
      bucket = new TokenBucket(limits.sampledBurst, limits.sampledPerSecond, ended.endMs);
      this.#samples.set(name, bucket);
    }
    return bucket.take(ended.endMs) ? 'sample' : undefined;
  }

  add(kept: RecordClass, record: RequestRecord): void {
    const ring = this.#rings.get(kept) ?? new Ring();
    this.#rings.set(kept, ring);
    ring.add({ seq: ++this.#seq, ...record });
  }

  query(query: RequestQuery): RequestReply {
    // A higher cursor is from an incarnation whose clock was ahead.
    const after = query.after > this.#seq ? 0 : query.after;
    const found: KeptRecord[] = [];
    for (const ring of this.#rings.values()) {
      const enough = found.length + query.limit + 1;
      for (const record of ring.newestFirst()) {
        if (record.seq <= after || found.length === enough) break;
        if (matchesQuery(record, query)) found.push(record);
      }
    }
    let bytes = 0;
    const records = found
      .sort((a, b) => b.seq - a.seq)
      .slice(0, query.limit)
      .filter((record) => (bytes += bytesOfRecord(record)) <= limits.messageBytes);
    return { records: records.reverse(), cursor: this.#seq, truncated: records.length < found.length };
  }
}
