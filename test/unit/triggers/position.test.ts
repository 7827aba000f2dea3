import { expect, it } from 'vitest';
import {
  resumption,
  subjectsOverlap,
  type SourceStream,
  type StreamCursor,
} from '../../../src/core/triggers/position.ts';

const STREAM: SourceStream = {
  createdMs: 100,
  firstSeq: 1,
  lastSeq: 9,
  firstMs: 150,
  isWorkQueue: false,
  subjects: [],
};
/** Release 0.11 stored this for a trigger whose stream was missing. */
const BEFORE_ANY_STREAM = { seq: 0, consumerMs: 0 };
const AT_5: StreamCursor = { kind: 'reached', seq: 5, consumerMs: 200 };

it.each<[string, StreamCursor | undefined, Partial<SourceStream>, unknown]>([
  ['a new trigger at its start', { kind: 'unstarted' }, {}, 'new'],
  ['after the last message', AT_5, {}, 6],
  ['after the last message, which is the stream’s last', AT_5, { lastSeq: 5 }, 6],
  ['a stream that was created again at its first message', AT_5, { createdMs: 300, firstMs: 301 }, 'first'],
  ['such a stream while it is empty', AT_5, { createdMs: 300, firstMs: undefined, lastSeq: 0 }, 'first'],
  ['a stream that was missing at its first message', { kind: 'reached', ...BEFORE_ANY_STREAM }, {}, 'first'],
  ['a work queue at its first message, with a cursor', AT_5, { isWorkQueue: true }, 'first'],
  ['a work queue at its first message, without one', undefined, { isWorkQueue: true }, 'first'],
  ['at the message that its owner chose', { kind: 'chosen', from: 10 }, {}, 10],
])('begins %s', (_name, cursor, stream, from) => {
  expect(resumption(cursor, 'new', { ...STREAM, ...stream })).toMatchObject({ kind: 'start', from });
});

it('names the messages that the stream has dropped meanwhile', () => {
  expect(resumption(AT_5, 'first', { ...STREAM, firstSeq: 8 })).toMatchObject({
    from: 6,
    note: expect.stringContaining('no longer has 6 to 7') as string,
  });
});

it.each<[string, StreamCursor | undefined, SourceStream | undefined, boolean]>([
  ['has no record', undefined, STREAM, false],
  ['after message 0', { kind: 'reached', ...BEFORE_ANY_STREAM }, { ...STREAM, firstMs: 50 }, true],
  ['may not read', AT_5, undefined, false],
  ['went back to message 4', AT_5, { ...STREAM, lastSeq: 4 }, true],
  ['copies of earlier messages', AT_5, { ...STREAM, createdMs: 300 }, true],
  ['ends at 9', { kind: 'chosen', from: 11 }, STREAM, true],
  ['an earlier reason', { kind: 'lost', why: 'an earlier reason' }, STREAM, true],
])('waits: %s', (why, cursor, stream, isFinal) => {
  expect(resumption(cursor, 'first', stream)).toEqual({
    kind: 'wait',
    why: expect.stringContaining(why) as string,
    isFinal,
  });
});

it.each([
  ['orders.new', 'orders.new', true],
  ['orders.*', '*.new', true],
  ['orders.>', 'orders.new.eu', true],
  ['>', 'orders', true],
  ['orders.>', 'orders', false],
  ['orders.*', 'orders.new.eu', false],
  ['order.>', 'orders.>', false],
])('%s and %s have a common subject: %s', (one, other, overlap) => {
  expect([subjectsOverlap(one, other), subjectsOverlap(other, one)]).toEqual([overlap, overlap]);
});
