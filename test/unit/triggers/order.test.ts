/** The order of a stream's messages, for a function that runs one call at a time. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PendingMessages } from '../../../src/control-plane/triggers/pending-messages.ts';
import { CallScheduler } from '../../../src/core/calls/scheduler.ts';
import {
  afterAttempt,
  acquired,
  submitted,
  type AttemptOutcome,
} from '../../../src/core/calls/transitions.ts';
import { asyncPolicy } from '../../../src/core/model/call.ts';
import { dataPlaneId, functionName } from '../../../src/lib/ids.ts';
import type { SourceMessage } from '../../../src/ports/message-sources.ts';
import { systemClock } from '../../../src/os/clock.ts';

let held: PendingMessages;
/** The messages that the source has delivered to any reader, and that are not acknowledged. */
let unacknowledged: Set<number>;
let enqueued: number[];
let questions: number;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  held = new PendingMessages(systemClock);
  unacknowledged = new Set();
  enqueued = [];
  questions = 0;
});
afterEach(() => vi.useRealTimers());

/** The message is enqueued at its turn, and its write takes `writeMs`. */
function deliver(seq: number, { followsGap = false, writeMs = 1 } = {}): void {
  const message: SourceMessage = {
    seq,
    followsGap,
    subject: 'changes',
    timestamp: '',
    headers: [],
    body: new Uint8Array(0),
    unacknowledged: () => {
      questions++;
      return Promise.resolve({ count: unacknowledged.size, lastSeq: Math.max(...unacknowledged) });
    },
    ack: () => void unacknowledged.delete(seq),
    extend: () => undefined,
    outlivesAck: () => Promise.resolve(true),
    leave: () => Promise.resolve(),
  };
  unacknowledged.add(seq);
  if (!held.add(message)) return;
  void held.turn(message).then(() =>
    systemClock.after(writeMs, () => {
      enqueued.push(seq);
      message.ack();
      held.delete(seq);
    }),
  );
}

it('a quick write does not overtake a slow one, and the source is asked once for each connection', async () => {
  for (const seq of [1, 2, 3, 4]) deliver(seq, { followsGap: seq === 1, writeMs: seq % 2 === 1 ? 500 : 1 });
  await vi.runAllTimersAsync();
  expect(enqueued).toEqual([1, 2, 3, 4]);
  expect(questions).toBe(1);
});

it('a new message waits for those of the previous leader, in whichever order they arrive again', async () => {
  unacknowledged.add(1).add(2);
  for (const seq of [3, 2, 1]) {
    deliver(seq, { followsGap: seq === 3 });
    await vi.advanceTimersByTimeAsync(3_000);
  }
  expect(enqueued).toEqual([1, 2, 3]);
});

it('a message that never arrives holds up the others for less than a minute', async () => {
  unacknowledged.add(1);
  deliver(2, { followsGap: true });
  deliver(3);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(enqueued).toEqual([2, 3]);
});

it.each<[string, number, AttemptOutcome, number]>([
  ['keeps its place if it found no capacity', 1, { kind: 'no-capacity' }, 0],
  ['is overtaken if it failed', 1, { kind: 'response', status: 500, isTruncated: false }, 1],
  ['is overtaken if several may run', 2, { kind: 'no-capacity' }, 1],
])('a call that returns to the queue %s', (_, concurrency, outcome, overtakers) => {
  const name = functionName('job');
  const plane = dataPlaneId('d1');
  const scheduler = new CallScheduler({
    maxTotal: 100,
    streamBytes: () => 2 ** 30,
    functionOf: () => ({ name, concurrency, maxBacklog: undefined, isLimited: false, owner: undefined }),
  });
  scheduler.rollCall([plane]);
  scheduler.report(plane, { round: 1, held: [], dropped: [], awaited: [], isStopping: false }, 0);
  const callOf = (n: number) => submitted({ id: `1-${`${n}`.repeat(32)}`, name, dueMs: n, bytes: 0 }, n);
  const returned = afterAttempt(acquired(callOf(1), plane), outcome, asyncPolicy(), {
    nowMs: 10,
    fraction: 0,
  });
  scheduler.record({ ...callOf(2), seq: 2 });
  scheduler.record({ ...returned, seq: 4 });
  const assignedAt = (nowMs: number) => scheduler.takeOrders(nowMs).flatMap(([, { assigned }]) => assigned);
  expect(assignedAt(20)).toHaveLength(overtakers);
  if (overtakers > 0) return;
  expect(assignedAt(returned.dueMs)).toEqual([{ id: returned.id, seq: 4 }]);
});
