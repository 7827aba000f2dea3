import { afterEach, expect, it, vi } from 'vitest';
import { onInterrupt } from '../../../src/cli/terminal/interrupt.ts';

afterEach(() => void vi.restoreAllMocks());

it('counts a signal that a wrapper passes on only once, and exits at a later one', () => {
  const now = vi.spyOn(performance, 'now');
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  const stop = vi.fn<(signal: NodeJS.Signals) => void>();
  const removeListeners = onInterrupt(stop);
  const signalAt = (nowMs: number): void => {
    now.mockReturnValue(nowMs);
    process.listeners('SIGTERM').at(-1)?.('SIGTERM');
  };
  try {
    signalAt(0);
    signalAt(20);
    expect([stop.mock.calls, exit.mock.calls]).toEqual([[['SIGTERM']], []]);
    signalAt(1_000);
    expect([stop.mock.calls, exit.mock.calls]).toEqual([[['SIGTERM']], [[143]]]);
  } finally {
    removeListeners();
  }
});
