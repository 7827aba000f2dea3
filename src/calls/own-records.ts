/**
 * The small records that this process has written last, one for each call. They save a data plane the read of
 * a call that it has accepted and then runs, and the read of an end that it has written itself. A record here
 * may have been replaced in the store, so records.ts uses it only where its number shows that it will do.
 */
import type { CallId } from '../core/model/call.ts';
import { limits } from '../lib/limits.ts';
import type { StoredRecord } from '../ports/call-store.ts';

/** With the size of a small record, they take at most 4 MiB. */
const MAX_RECORDS = 256;

export class OwnRecords {
  /** The oldest is first. */
  readonly #records = new Map<CallId, StoredRecord>();

  add(id: CallId, record: StoredRecord): void {
    this.#records.delete(id);
    if (record.meta.length + record.body.length > limits.smallRecordBytes) return;
    this.#records.set(id, record);
    if (this.#records.size <= MAX_RECORDS) return;
    const [oldest = id] = this.#records.keys();
    this.#records.delete(oldest);
  }

  get(id: CallId): StoredRecord | undefined {
    return this.#records.get(id);
  }

  delete(id: CallId): void {
    this.#records.delete(id);
  }
}
