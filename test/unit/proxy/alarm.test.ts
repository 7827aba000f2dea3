import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Alarm } from '../../../src/proxy/client/alarm.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it.each([100, 70])('runs only its last setting, %d ms after it was made', (ms) => {
  const alarm = new Alarm();
  const runs: string[] = [];
  alarm.set(100, () => runs.push('first'));
  vi.advanceTimersByTime(60);
  alarm.set(ms, () => runs.push('second'));
  vi.advanceTimersByTime(ms - 1);
  expect(runs).toEqual([]);
  vi.advanceTimersByTime(1);
  expect(runs).toEqual(['second']);
});

it('does not run when it is cleared, and can be set again after its timer has expired', () => {
  const alarm = new Alarm();
  const run = vi.fn<() => void>();
  alarm.set(100, run);
  alarm.clear();
  vi.advanceTimersByTime(200);
  expect(run).not.toHaveBeenCalled();
  alarm.set(100, run);
  vi.advanceTimersByTime(200);
  expect(run).toHaveBeenCalledOnce();
});

it('leaves no timer when it is closed', () => {
  const alarm = new Alarm();
  alarm.set(100, () => undefined);
  alarm.close();
  expect(vi.getTimerCount()).toBe(0);
});
