import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import { BatonError, isTransient } from '../../../src/lib/errors.ts';
import { holdsWithin, Obstacle, sleep, until, within, type Attempt } from '../../../src/lib/waiting.ts';

const clock = { ...systemClock, now: () => Date.now() };

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

/** Runs all timers, and returns how and when the wait ended. */
async function endOf(wait: Promise<unknown>): Promise<{ value?: unknown; error?: unknown; atMs: number }> {
  const end = wait.then(
    (value) => ({ value, atMs: clock.now() }),
    (error: unknown) => ({ error, atMs: clock.now() }),
  );
  await vi.runAllTimersAsync();
  return end;
}

/** An attempt with these outcomes; the last one repeats. */
function script<T>(...outcomes: Attempt<T>[]): () => Attempt<T> {
  return () => (outcomes.length > 1 ? outcomes.shift() : outcomes[0]);
}

function abortedAfter(ms: number, reason?: unknown): AbortSignal {
  const controller = new AbortController();
  clock.after(ms, () => controller.abort(reason));
  return controller.signal;
}

const [a, b] = [new Obstacle('a'), new Obstacle('b')];

describe('sleep', () => {
  test('resolves after its time, and leaves no listener on the signal', async () => {
    const { signal } = new AbortController();
    expect((await endOf(sleep(clock, 50, signal))).atMs).toBe(50);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('resolves when the signal aborts, and cancels its timer', async () => {
    expect(await endOf(sleep(clock, 50, abortedAfter(20)))).toEqual({ atMs: 20 });
    expect(clock.now()).toBe(20);
  });

  test('resolves at once if the signal has aborted', async () => {
    expect(await endOf(sleep(clock, 50, AbortSignal.abort()))).toEqual({ atMs: 0 });
  });
});

describe('within', () => {
  const doneAfter = (ms: number): Promise<string> => sleep(clock, ms).then(() => 'done');

  test('returns the result of work that is in time, and cancels its timer', async () => {
    expect(await endOf(within(clock, 50, doneAfter(20)))).toEqual({ value: 'done', atMs: 20 });
    expect(clock.now()).toBe(20);
  });

  test('returns undefined at the limit', async () => {
    expect(await endOf(within(clock, 50, doneAfter(80)))).toEqual({ value: undefined, atMs: 50 });
  });

  test('rejects with the error of the work', async () => {
    const error = new Error('broken');
    expect(await endOf(within(clock, 50, Promise.reject(error)))).toEqual({ error, atMs: 0 });
  });
});

describe('until', () => {
  test.each([0, '', null, true])('repeats until the result %j', async (value) => {
    const wait = until(clock, script<unknown>(false, undefined, a, value), { everyMs: 10 });
    expect(await endOf(wait)).toEqual({ value, atMs: 30 });
  });

  test('ends with an error that the attempt throws', async () => {
    const error = new Error('broken');
    expect(await endOf(until(clock, () => Promise.reject(error), { everyMs: 10 }))).toEqual({
      error,
      atMs: 0,
    });
  });

  test('makes a last attempt at the timeout', async () => {
    const wait = until(clock, () => clock.now() === 30, { everyMs: 10, timeoutMs: 30 });
    expect(await endOf(wait)).toEqual({ value: true, atMs: 30 });
  });

  test('names the wait and the last obstacle at the timeout', async () => {
    const wait = until(clock, script(a, b), { everyMs: 10, timeoutMs: 30, what: 'a leader' });
    const error = { code: 'timeout', message: 'a leader: timed out after 30 ms: b' };
    expect(await endOf(wait)).toMatchObject({ error, atMs: 30 });
  });

  test("fails with the last obstacle's own error", async () => {
    const error = new BatonError('unavailable', 'no majority');
    const attempt = script(a, new Obstacle('b', () => Promise.resolve(error)));
    expect(await endOf(until(clock, attempt, { everyMs: 10, timeoutMs: 30 }))).toEqual({ error, atMs: 30 });
  });

  test('restarts the limit for one obstacle when the obstacle changes', async () => {
    const wait = until(clock, script(a, a, b, b, a), { everyMs: 10, stallMs: 30 });
    expect(await endOf(wait)).toMatchObject({ error: { message: 'timed out after 30 ms: a' }, atMs: 70 });
  });

  test('reports an obstacle when it changes, and no empty line', async () => {
    const progress = vi.fn();
    await endOf(until(clock, script<true>(a, a, b, new Obstacle(''), a, true), { everyMs: 10, progress }));
    expect(progress.mock.calls.flat()).toEqual(['a', 'b', 'a']);
  });

  test('reports the current obstacle at an interval instead', async () => {
    const lines: string[] = [];
    const progress = (line: string): void => void lines.push(`${clock.now()} ${line}`);
    await endOf(
      until(clock, script<true>(a, a, b, a, b, true), { everyMs: 10, progress, progressEveryMs: 20 }),
    );
    expect(lines).toEqual(['20 b', '40 b']);
  });

  test('takes each pause from a function of the time waited', async () => {
    const wait = until(clock, script<true>(a, a, a, true), { everyMs: (waitedMs) => waitedMs + 1 });
    expect((await endOf(wait)).atMs).toBe(1 + 2 + 4);
  });

  test("rejects with the signal's reason during a pause, without another attempt", async () => {
    const [error, attempt] = [new Error('interrupted'), vi.fn(() => false)];
    const wait = until(clock, attempt, { everyMs: 100, signal: abortedAfter(20, error) });
    expect(await endOf(wait)).toEqual({ error, atMs: 20 });
    expect(attempt).toHaveBeenCalledTimes(1);
  });
});

test.each([
  [20, true, 20],
  [40, false, 30],
])('holdsWithin 30 ms, for a condition that holds from %i ms, is %s', async (fromMs, value, atMs) => {
  const wait = holdsWithin(clock, () => clock.now() >= fromMs, { everyMs: 10, timeoutMs: 30 });
  expect(await endOf(wait)).toEqual({ value, atMs });
});

test('the errors of an election and of a stopping replica are transient, and a refusal is not', () => {
  for (const code of ['no-leader', 'not-leader', 'no-quorum', 'outcome-unknown', 'canceled'] as const)
    expect(isTransient(new BatonError(code, '')), code).toBe(true);
  for (const code of ['unauthorized', 'conflict', 'not-found', 'invalid-argument', 'internal'] as const)
    expect(isTransient(new BatonError(code, '')), code).toBe(false);
  expect(isTransient(Object.assign(new Error('of a library'), { code: 'timeout' }))).toBe(false);
});
