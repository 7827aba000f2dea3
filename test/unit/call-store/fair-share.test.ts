import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { FairShare } from '../../../src/adapters/jetstream/fair-share.ts';
import { limits } from '../../../src/lib/limits.ts';
import { callKey } from '../../../src/wire/call-codec.ts';

const MOST = limits.queueOperationsPerFunction;
let share: FairShare;
let inFlight: { name: string; end: (error?: Error) => void }[];

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout'] });
  share = new FairShare();
  inFlight = [];
});
afterEach(() => vi.useRealTimers());

function begin(key: string, name: string): void {
  const operation = () =>
    new Promise<void>((resolve, reject) =>
      inFlight.push({ name, end: (error) => (error ? reject(error) : resolve()) }),
    );
  share.run(key, operation).catch(() => undefined);
}

function beginCalls(uid: string, count: number): void {
  for (let n = 0; n < count; n++) begin(callKey(`${uid}-${n}`), `${uid}${n}`);
}

async function end(name: string, error?: Error): Promise<void> {
  const index = inFlight.findIndex((one) => one.name === name);
  inFlight.splice(index, 1)[0]?.end(error);
  await vi.advanceTimersByTimeAsync(0);
}

it('does not limit a function that is alone, whatever else is stored', () => {
  beginCalls('a', 1);
  begin('probe.leader.write', 'probe');
  beginCalls('a', 5 * MOST);
  expect(inFlight).toHaveLength(5 * MOST + 2);
});

it('lets another function pass the waiting operations of a busy one', () => {
  beginCalls('b', 1);
  beginCalls('a', 5 * MOST);
  expect(inFlight).toHaveLength(1 + MOST);
  beginCalls('c', 1);
  expect(inFlight.at(-1)?.name).toBe('c0');
});

it('starts the oldest waiting operation when one succeeds or fails', async () => {
  beginCalls('b', 1);
  beginCalls('a', 5 * MOST);
  await end('a0');
  await end('a1', new Error('unavailable'));
  expect(inFlight.slice(MOST - 1).map(({ name }) => name)).toEqual([`a${MOST}`, `a${MOST + 1}`]);
});

it('lifts the limit once the function is alone again', async () => {
  beginCalls('b', 1);
  beginCalls('a', 5 * MOST);
  await end('b0');
  await vi.advanceTimersByTimeAsync(2_000);
  await end('a0');
  expect(inFlight).toHaveLength(5 * MOST - 1);
});
