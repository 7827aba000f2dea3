/**
 * The behaviour that every call store must have. Each test uses keys of its own, so one store may serve them
 * all.
 */
import { beforeEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import type { CallStore, RecordHead, RecordWrite } from '../../../src/ports/call-store.ts';

export interface StoreUnderTest {
  /** A store of {@link CONTRACT_MAX_BYTES}. */
  store(): CallStore;
  /** Advances a simulated clock; a real store needs nothing here. */
  advance?(ms: number): void;
}

export const CONTRACT_MAX_BYTES = 16_777_216;

const until = (check: () => unknown): Promise<unknown> =>
  vi.waitFor(check, { timeout: 30_000, interval: 10 });
const record = (key: string, expectedSeq: number, more: Partial<RecordWrite> = {}): RecordWrite => ({
  key,
  expectedSeq,
  meta: '',
  body: new Uint8Array(0),
  ...more,
});

async function written(store: CallStore, write: RecordWrite): Promise<number> {
  const result = await store.write(write);
  if (result.kind !== 'written') throw new Error(`${write.key}: ${result.kind}`);
  return result.seq;
}

function follow(store: CallStore, filter: string, afterSeq: number): { seen: unknown[]; stop: () => void } {
  const seen: (RecordHead | string)[] = [];
  const following = store.follow(filter, afterSeq, {
    onRecord: (head) => seen.push(head),
    onCaughtUp: () => seen.push('caught up'),
    onError: (error) => seen.push(error.message),
  });
  return { seen, stop: () => following.stop() };
}

export function callStoreContract(subject: StoreUnderTest): void {
  let store: CallStore;
  beforeEach(async () => {
    store = subject.store();
    await store.info();
  });

  it('keeps its identity, and reports its size and last sequence number', async () => {
    const before = await store.info();
    const seq = await written(store, record('info.a', 0, { body: new Uint8Array(1_000) }));
    const after = await store.info();
    expect(before.identity).toMatch(/^[0-9a-f]{32}$/);
    expect(after).toMatchObject({ identity: before.identity, lastSeq: seq, maxBytes: CONTRACT_MAX_BYTES });
    expect(after.bytes).toBeGreaterThanOrEqual(before.bytes + 1_000);
  });

  it('returns a record of the largest size as it was written', async () => {
    const body = new Uint8Array(limits.callRecordBytes).map((_, at) => at % 251);
    const meta = '{"a": "b: c"}';
    const seq = await written(store, record('large.a', 0, { meta, body }));
    const found = await store.read('large.a');
    expect({ ...found, body: undefined }).toEqual({ key: 'large.a', seq, meta });
    expect(Buffer.compare(found?.body ?? new Uint8Array(0), body)).toBe(0);
    expect(await store.read('large.b')).toBeUndefined();
    await store.remove(seq);
  });

  it('compares a write with the latest record of its group', async () => {
    const first = await written(store, record('cas.1.open', 0));
    expect(await store.write(record('cas.1.done', 0))).toEqual({ kind: 'conflict' });
    const second = await written(store, record('cas.1.done', first));
    expect(await store.write(record('cas.1.open', first))).toEqual({ kind: 'conflict' });
    expect(await store.write(record('cas.2.open', second))).toEqual({ kind: 'conflict' });
    expect(await store.read('cas.1.*')).toMatchObject({ key: 'cas.1.done', seq: second, meta: '' });
    expect(await store.read('cas.1.open')).toMatchObject({ seq: first });
  });

  it('lets one of several concurrent writes to a group win', async () => {
    const keys = ['race.1.a', 'race.1.a', 'race.1.b', 'race.1.c'];
    const results = await Promise.all(keys.map((key) => store.write(record(key, 0))));
    expect(results.map(({ kind }) => kind).toSorted()).toEqual([
      'conflict',
      'conflict',
      'conflict',
      'written',
    ]);
  });

  it('keeps one record per key, and frees a group whose records are removed', async () => {
    const first = await written(store, record('remove.1.a', 0));
    const second = await written(store, record('remove.1.a', first));
    await store.remove(first);
    expect(await store.read('remove.1.*')).toMatchObject({ seq: second });
    await store.remove(second);
    await store.remove(second);
    expect(await store.read('remove.1.*')).toBeUndefined();
    expect(await written(store, record('remove.1.a', 0))).toBeGreaterThan(second);
  });

  it('removes a record after its time to live', async () => {
    await written(store, record('ttl.1.a', 0, { ttlSeconds: 1 }));
    await written(store, record('ttl.2.a', 0, { ttlSeconds: 3_600 }));
    subject.advance?.(1_000);
    await until(async () => expect(await store.read('ttl.1.*')).toBeUndefined());
    expect(await store.read('ttl.2.*')).toBeDefined();
  });

  it('delivers the stored heads that match, then new ones', async () => {
    const skipped = await written(store, record('follow.1.open', 0));
    const stored = await written(store, record('follow.2.open', 0, { meta: 'stored' }));
    await written(store, record('follow.3.done', 0));
    const { seen, stop } = follow(store, 'follow.*.open', skipped);
    await until(() => expect(seen).toContain('caught up'));
    const added = await written(store, record('follow.2.open', stored, { meta: 'added' }));
    await until(() => expect(seen).toHaveLength(3));
    stop();
    expect(seen).toEqual([
      { key: 'follow.2.open', seq: stored, meta: 'stored', bytes: expect.any(Number) as number },
      'caught up',
      { key: 'follow.2.open', seq: added, meta: 'added', bytes: expect.any(Number) as number },
    ]);
  });

  it('delivers the size of a record without its body', async () => {
    const before = await store.info();
    await written(store, record('size.1.a', 0, { body: new Uint8Array(50_000) }));
    const added = (await store.info()).bytes - before.bytes;
    const { seen, stop } = follow(store, 'size.>', 0);
    await until(() => expect(seen).toContain('caught up'));
    stop();
    expect(seen[0]).toMatchObject({ bytes: expect.closeTo(added, -3) as number });
  });

  it('purges the records that match, up to a sequence number, and its followers continue', async () => {
    const { seen, stop } = follow(store, 'purge.>', 0);
    const keys = ['purge.1.done', 'purge.2.open', 'purge.3.done', 'purge.4.done'];
    const seqs: number[] = [];
    for (const key of keys) seqs.push(await written(store, record(key, 0)));
    expect(await store.purge('purge.*.done', seqs[2] ?? 0)).toBe(2);
    const found = await Promise.all(keys.map(async (key) => (await store.read(key))?.key));
    expect(found).toEqual([undefined, 'purge.2.open', undefined, 'purge.4.done']);
    const seq = await written(store, record('purge.1.done', 0));
    await until(() => expect(seen).toContainEqual(expect.objectContaining({ seq })));
    stop();
  });

  it('catches up when nothing matches, or nothing follows the last record', async () => {
    const last = await written(store, record('last.a', 0));
    for (const { seen, stop } of [follow(store, 'nothing.>', 0), follow(store, 'last.>', last)]) {
      await until(() => expect(seen).toEqual(['caught up']));
      stop();
    }
  });

  it('refuses writes when it is full, drops nothing, and accepts writes after a removal', async () => {
    const body = new Uint8Array(CONTRACT_MAX_BYTES / 8);
    const seqs: number[] = [];
    for (let at = 0; at < 7; at++) seqs.push(await written(store, record(`full.${at}.a`, 0, { body })));
    expect(await store.write(record('full.7.a', 0, { body }))).toEqual({ kind: 'full' });
    expect((await store.read('full.0.a'))?.seq).toBe(seqs[0]);
    expect(await store.purge('full.>', seqs[0] ?? 0)).toBe(1);
    for (const seq of seqs) await store.remove(seq);
    await store.remove(await written(store, record('full.7.a', 0, { body })));
  });
}
