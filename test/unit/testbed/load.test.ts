/**
 * An open loop sends when a request is due, and counts its latency from then. A closed loop waits for each
 * response.
 */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Load, poissonArrivals, runOpenLoop, steadily, type Sample } from '../../../cluster/testbed/load.ts';
import { prng } from '../../../src/lib/prng.ts';

it('makes the same arrivals of the same seed, in order, within the time that the rate gives them', () => {
  const arrivals = poissonArrivals(prng(1), 500, 2_000);
  expect(arrivals).toEqual(poissonArrivals(prng(1), 500, 2_000));
  expect(arrivals).toEqual(arrivals.toSorted((a, b) => a - b));
  expect(arrivals).toHaveLength(2_000);
  expect(arrivals[0]).toBeGreaterThanOrEqual(0);
  expect(arrivals.at(-1)).toBeLessThan(4_000);
});

it('makes gaps that are distributed exponentially', () => {
  const arrivals = poissonArrivals(prng(1), 1_000, 20_000);
  const gaps = arrivals.slice(1).map((ms, i) => ms - (arrivals[i] ?? 0));
  const longer = (ms: number): number => gaps.filter((gap) => gap > ms).length / gaps.length;
  expect(longer(1)).toBeCloseTo(Math.exp(-1), 1);
  expect(longer(3)).toBeCloseTo(Math.exp(-3), 1);
});

it('sends every request, though none before it has ended', async () => {
  const ends: ((failure: string) => void)[] = [];
  const { latenciesMs, lateMs, failures } = await runOpenLoop([0, 1, 2], (n, onEnd) => {
    ends[n] = onEnd;
    if (n === 2) for (const end of ends.toReversed()) end('');
  });
  expect(lateMs).toHaveLength(3);
  expect(Math.max(...latenciesMs)).toBe(latenciesMs[2]);
  expect(latenciesMs[2]).toBeGreaterThanOrEqual(2);
  expect(failures.size).toBe(0);
});

it('keeps failures by their reason, apart from what was served', async () => {
  const reasons = ['', '503 no-capacity', '503 no-capacity', 'ECONNRESET'];
  const load = await runOpenLoop([0, 0, 0, 0], (n, onEnd) => onEnd(reasons[n] ?? ''));
  expect(load.latenciesMs).toHaveLength(1);
  expect(Array.from(load.failures, ([reason, { length }]) => [reason, length])).toEqual([
    ['503 no-capacity', 2],
    ['ECONNRESET', 1],
  ]);
});

/** A load on fake timers, whose requests end when the test says so. */
function heldLoad(): { load: Load; turns: number[]; ends: ((failure: string) => void)[]; samples: Sample[] } {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const [turns, ends, samples]: [number[], ((failure: string) => void)[], Sample[]] = [[], [], []];
  const hold = (turn: number, onEnd: (failure: string) => void): void => {
    turns.push(turn);
    ends.push(onEnd);
  };
  return { turns, ends, samples, load: new Load(hold, (sample) => samples.push(sample), Date.now) };
}

it('counts its own delay as latency', () => {
  const { load, ends, samples } = heldLoad();
  load.openLoop(steadily(10));
  vi.setSystemTime(150);
  vi.advanceTimersToNextTimer();
  for (const end of ends) end('');
  expect(samples.map(({ dueMs, ms }) => [dueMs, ms])).toEqual([
    [0, 250],
    [100, 150],
    [200, 50],
  ]);
});

it('returns to the event loop even if sending takes longer than the interval', () => {
  let nowMs = 0;
  const sendSlowly = (): void => void (nowMs += 2);
  const now = (): number => nowMs;
  const load = new Load(sendSlowly, () => undefined, now);
  load.openLoop((n) => (n < 1_000 ? n : undefined)).halt();
  expect(load.sent).toBe(1);
});

it('keeps one request open in each closed loop, and pauses between two', () => {
  const { load, turns, ends } = heldLoad();
  load.closedLoop(2, 10);
  ends[1]?.('');
  vi.advanceTimersByTime(9);
  expect(turns).toEqual([0, 1]);
  vi.advanceTimersByTime(1_000);
  expect(turns).toEqual([0, 1, 1]);
});

it('sends nothing after a stop, which lasts until the open requests have ended', async () => {
  const { load, ends } = heldLoad();
  const onStopped = vi.fn();
  void load.closedLoop(2).stop().then(onStopped);
  ends[0]?.('');
  await vi.advanceTimersByTimeAsync(1_000);
  expect(onStopped).not.toHaveBeenCalled();
  ends[1]?.('503 overloaded');
  await vi.advanceTimersByTimeAsync(0);
  expect(onStopped).toHaveBeenCalledOnce();
  expect(load.sent).toBe(2);
});
