import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { keepRunning, type Exited, type RestartPolicy } from '../../../src/hosting/restarts.ts';
import { systemClock } from '../../../src/os/clock.ts';

beforeEach(() => {
  vi.useFakeTimers({ now: 0 });
  vi.spyOn(systemClock, 'now').mockImplementation(() => Date.now());
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** The times at which the exits and restarts of one process happen. */
async function watch(
  policy: RestartPolicy,
  isDown: (nowMs: number) => boolean,
  forMs: number,
): Promise<{ exits: number[]; restarts: number[] }> {
  const [exits, restarts]: [number[], number[]] = [[], []];
  const one: Exited = {
    id: 'w1',
    onExit: () => exits.push(Date.now()),
    restart: () => restarts.push(Date.now()),
  };
  const stop = new AbortController();
  const running = keepRunning(() => (isDown(Date.now()) ? [one] : []), policy, stop.signal);
  await vi.advanceTimersByTimeAsync(forMs);
  stop.abort();
  await running;
  return { exits, restarts };
}

it('doubles the pause up to its limit, and begins anew after a calm time', async () => {
  const isDown = (nowMs: number): boolean => nowMs < 3_000 || nowMs >= 40_000;
  const { restarts } = await watch({ delayMs: 0, maxPauseMs: 1_000 }, isDown, 40_400);
  expect(restarts).toEqual([0, 300, 800, 1_800, 2_800, 40_000, 40_300]);
});

it('reports each exit once, and restarts after the delay', async () => {
  expect(await watch({ delayMs: 1_000, maxPauseMs: 0 }, () => true, 2_150)).toEqual({
    exits: [0, 1_100],
    restarts: [1_000, 2_100],
  });
});

it('does not restart a process that is stopped on purpose during the delay', async () => {
  const seen = await watch({ delayMs: 1_000, maxPauseMs: 0 }, (nowMs) => nowMs < 500, 2_000);
  expect(seen).toEqual({ exits: [0], restarts: [] });
});

it('does not poll while all processes run, and restarts after the delay from the reported exit', async () => {
  const restarts: number[] = [];
  let down: Exited[] = [];
  let change = Promise.withResolvers<void>();
  const exited = vi.fn(() => down);
  const stop = new AbortController();
  const untilChange = (): Promise<void> => (change = Promise.withResolvers()).promise;
  const running = keepRunning(exited, { delayMs: 1_000, maxPauseMs: 0 }, stop.signal, untilChange);
  exited.mockClear();
  await vi.advanceTimersByTimeAsync(5_050);
  expect(exited).not.toHaveBeenCalled();
  // The first restart fails, and no exit reports that.
  const restart = (): void => {
    if (restarts.push(Date.now()) === 2) down = [];
  };
  down = [{ id: 'w1', restart }];
  change.resolve();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(restarts).toEqual([6_050, 7_150]);
  stop.abort();
  change.resolve();
  await running;
});
