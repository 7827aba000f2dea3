import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import { watchGrowth } from '../../../src/sandbox/process/start/growing-start.ts';

function watched(usedMiB: number, canFreeze = true) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const host = { freeMiB: -10 };
  const changes: boolean[] = [];
  const end = watchGrowth(systemClock, {
    freeMiB: () => host.freeMiB,
    usedMiB: () => usedMiB,
    setFrozen: (isFrozen) => {
      changes.push(isFrozen);
      if (isFrozen && !canFreeze) throw new Error('it keeps starting new processes');
    },
  });
  return { host, changes, end };
}

it('a large start is frozen while its host is in the reserve, and thawed at its end', () => {
  const { host, changes, end } = watched(150);
  for (const freeMiB of [200, -10]) {
    host.freeMiB = freeMiB;
    vi.advanceTimersByTime(100);
  }
  end();
  expect(changes).toEqual([true, false, true, false]);
});

it('a frozen start continues after two seconds if nothing gives way', () => {
  const { changes } = watched(150);
  vi.advanceTimersByTime(2_000);
  expect([changes, vi.getTimerCount()]).toEqual([[true, false], 0]);
});

it('a start that cannot be frozen does not end its worker, and is thawed', () => {
  const { changes } = watched(150, false);
  vi.advanceTimersByTime(2_000);
  expect(changes).toEqual([true, false]);
});

it('a small start is not frozen', () => {
  expect(watched(15).changes).toEqual([]);
});
