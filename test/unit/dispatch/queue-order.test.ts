/** The evidence that reverses a queue. test/sim/load has the effect on callers. */
import { expect, it } from 'vitest';
import { QueueOrder } from '../../../src/core/dispatch/queue-order.ts';

const PATIENCE_MS = 5_000;

/** Each caller leaves from the head. Unless the sandboxes are busy, the next request then gets a slot. */
function isReversedAfter(departuresMs: number[], { hadSlot = false, areBusy = false } = {}) {
  const order = new QueueOrder();
  for (const nowMs of departuresMs) {
    order.onAbandoned({ arrivedMs: nowMs - PATIENCE_MS, hadSlot }, nowMs - PATIENCE_MS, nowMs);
    if (!areBusy) order.onDispatched();
  }
  const nowMs = departuresMs.at(-1) ?? 0;
  return order.isNewestFirst({ arrivedMs: nowMs - 4_000, deadlineMs: nowMs + 26_000 }, nowMs);
}

const every = (ms: number, count: number, fromMs = 0) =>
  Array.from({ length: count }, (_, n) => fromMs + n * ms);

it.each([
  ['a closed page with 30 requests', every(1, 30), false],
  ['three such pages', [0, 1_000, 2_000].flatMap((fromMs) => every(1, 30, fromMs)), false],
  ['callers who leave now and then', every(6_000, 10), false],
  ['a stream of callers who leave for a second', every(150, 7), true],
  ['a few callers who keep leaving for a period of their patience', every(2_500, 3), true],
])('%s', (_name, departuresMs, isReversed) => {
  expect(isReversedAfter(departuresMs)).toBe(isReversed);
});

it.each([
  ['callers who had just got their slots', every(150, 7), true, true],
  ['a closed page whose requests had slots', every(1, 30), true, false],
  ['callers behind one long request', every(150, 7), false, false],
])('while no slot becomes free: %s', (_name, departuresMs, hadSlot, isReversed) => {
  expect(isReversedAfter(departuresMs, { hadSlot, areBusy: true })).toBe(isReversed);
});
