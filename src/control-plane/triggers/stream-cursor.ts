/**
 * Reads and writes the cursor of a stream trigger, for stream.ts. The NATS server with the stream normally
 * remembers the trigger's position, in a consumer. The cursor is a copy of that position, from which the
 * trigger continues if the consumer is lost. It is a record in the store of asynchronous calls. The leader's
 * own copy is never older than the stored one.
 */
import type { StreamCursor } from '../../core/triggers/position.ts';
import { BatonError } from '../../lib/errors.ts';
import { decodeStreamCursor, encodeCursor } from '../../wire/cursor-codec.ts';
import type { TriggerHost } from './host.ts';
import type { Owner } from './running.ts';

/**
 * The filter for the keys of these records. They do not begin with `tick` like those of schedules, because
 * leaders of earlier releases remove every such record that belongs to no schedule.
 */
export const STREAM_CURSORS = 'stream.*.*.cursor';

const NO_BODY: Uint8Array = new Uint8Array(0);
const NO_RETRY = (): boolean => false;

export class StoredCursor {
  readonly key: string;
  /** The leader's own copy, which is undefined until it has read or moved the cursor. */
  known: StreamCursor | undefined;
  readonly #host: TriggerHost;
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(host: TriggerHost, { uid, key }: Owner, known: StreamCursor | undefined) {
    this.#host = host;
    this.key = `stream.${uid.toString(36)}.${key}.cursor`;
    this.known = known;
  }

  async load(): Promise<StreamCursor | undefined> {
    if (this.known !== undefined) return this.known;
    const { records } = this.#host.calls;
    await records.info(NO_RETRY);
    const record = await records.store.read(this.key);
    return (this.known ??= record && decodeStreamCursor(record.meta));
  }

  /** Stores {@link known}, unless the store has it. */
  save(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.known === undefined) return;
      const { records } = this.#host.calls;
      await records.info(NO_RETRY);
      const stored = await records.store.read(this.key);
      const meta = this.known && encodeCursor(this.known);
      // A deposed leader would put an older position over that of its successor.
      if (meta === undefined || meta === stored?.meta || this.#host.term.isOver) return;
      const record = { key: this.key, meta, body: NO_BODY, expectedSeq: stored?.seq ?? 0 };
      const { kind } = await records.store.write(record);
      if (kind === 'full') throw new BatonError('no-capacity', 'the call store is full');
      if (kind === 'conflict') throw new BatonError('unavailable', 'another leader is storing its position');
    });
  }

  remove(): Promise<void> {
    this.known = undefined;
    return this.#inTurn(async () => {
      const { store } = this.#host.calls.records;
      const stored = await store.read(this.key);
      if (stored !== undefined) await store.remove(stored.seq);
    });
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const changed = this.#lastChange.then(change);
    this.#lastChange = changed.catch(() => undefined);
    return changed;
  }
}
