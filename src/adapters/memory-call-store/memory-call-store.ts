/** The call store inside one process, for `baton dev` and the simulator. */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type {
  CallStore,
  Follower,
  RecordWrite,
  StoredRecord,
  StoreInfo,
  WriteResult,
} from '../../ports/call-store.ts';
import type { Clock } from '../../ports/system.ts';
import { subjectMatches } from '../memory-bus/broker.ts';

const KEY = /^[a-z0-9-]+(?:\.[a-z0-9-]+)+$/;
/** Expired records are hidden at once, and their memory is freed at most this often. */
const SWEEP_MS = 10_000;

interface Entry extends StoredRecord {
  readonly expiresMs: number;
}

const groupOf = (key: string): string => key.slice(0, key.lastIndexOf('.'));
const sizeOf = ({ key, meta, body }: RecordWrite | Entry): number => key.length + meta.length + body.length;

export class MemoryCallStore implements CallStore {
  readonly #clock: Clock;
  readonly #identity: string;
  readonly #maxBytes: number;
  /** In the order of `seq`. */
  readonly #records = new Map<number, Entry>();
  readonly #groups = new Map<string, Entry[]>();
  readonly #followers = new Set<(record: Entry) => void>();
  #lastSeq = 0;
  #bytes = 0;
  #sweptMs = 0;

  constructor(clock: Clock, identity: string, maxBytes: number) {
    this.#clock = clock;
    this.#identity = identity;
    this.#maxBytes = maxBytes;
  }

  async info(): Promise<StoreInfo> {
    if (this.#clock.now() - this.#sweptMs >= SWEEP_MS) this.#sweep();
    return { identity: this.#identity, lastSeq: this.#lastSeq, bytes: this.#bytes, maxBytes: this.#maxBytes };
  }

  async write(write: RecordWrite): Promise<WriteResult> {
    const { key, meta, body, expectedSeq, ttlSeconds = Number.POSITIVE_INFINITY } = write;
    assert(KEY.test(key), `not a key: ${key}`);
    assert(body.length <= limits.callRecordBytes, 'the record is over the limit');
    const group = this.#group(groupOf(key));
    if ((group.at(-1)?.seq ?? 0) !== expectedSeq) return { kind: 'conflict' };
    if (this.#bytes + sizeOf(write) > this.#maxBytes) return { kind: 'full' };
    const record = {
      key,
      meta,
      body,
      seq: ++this.#lastSeq,
      expiresMs: this.#clock.now() + ttlSeconds * 1_000,
    };
    this.#records.set(record.seq, record);
    this.#groups.set(groupOf(key), [...group, record]);
    this.#bytes += sizeOf(record);
    this.#drop(group.find((other) => other.key === key));
    for (const deliver of this.#followers) deliver(record);
    return { kind: 'written', seq: record.seq };
  }

  async read(filter: string): Promise<StoredRecord | undefined> {
    const found = this.#group(groupOf(filter)).findLast(({ key }) => filter.endsWith('.*') || key === filter);
    return found && { key: found.key, seq: found.seq, meta: found.meta, body: found.body };
  }

  async remove(seq: number): Promise<void> {
    this.#drop(this.#records.get(seq));
  }

  async purge(filter: string, untilSeq: number): Promise<number> {
    const pattern = filter.split('.');
    this.#sweep();
    const found = [...this.#records.values()].filter(
      ({ key, seq }) => seq <= untilSeq && subjectMatches(pattern, key.split('.')),
    );
    for (const record of found) this.#drop(record);
    return found.length;
  }

  follow(filter: string, afterSeq: number, follower: Follower): { stop(): void } {
    const pattern = filter.split('.');
    const later = (run: () => void): void =>
      this.#clock.soon(() => {
        if (this.#followers.has(deliver)) run();
      });
    const deliver = (record: Entry): void => {
      const { key, seq, meta } = record;
      if (seq > afterSeq && subjectMatches(pattern, key.split('.')))
        later(() => follower.onRecord({ key, seq, meta, bytes: sizeOf(record) }));
    };
    this.#followers.add(deliver);
    this.#sweep();
    for (const record of this.#records.values()) deliver(record);
    later(() => follower.onCaughtUp());
    return { stop: () => void this.#followers.delete(deliver) };
  }

  /** The roles share one store, so the records stay. */
  async close(): Promise<void> {}

  #group(name: string): readonly Entry[] {
    for (const record of this.#groups.get(name) ?? [])
      if (record.expiresMs <= this.#clock.now()) this.#drop(record);
    return this.#groups.get(name) ?? [];
  }

  #sweep(): void {
    this.#sweptMs = this.#clock.now();
    for (const record of this.#records.values()) if (record.expiresMs <= this.#sweptMs) this.#drop(record);
  }

  #drop(record: Entry | undefined): void {
    if (record === undefined) return;
    const name = groupOf(record.key);
    const rest = (this.#groups.get(name) ?? []).filter((other) => other !== record);
    if (rest.length === 0) this.#groups.delete(name);
    else this.#groups.set(name, rest);
    this.#records.delete(record.seq);
    this.#bytes -= sizeOf(record);
  }
}
