/** Counts the simulated sandboxes that exist at one time. The test restores the spies. */
import { vi } from 'vitest';
import { SimulatedDriver } from '../../src/sandbox/simulated/simulated.ts';

/** An instance exists from the call that starts it until its exit. */
export function mostInstances(): () => number {
  const starts = vi.spyOn(SimulatedDriver.prototype, 'start').mock;
  const exits = vi.spyOn(SimulatedDriver.prototype, 'crash').mock;
  return () => {
    const spans = starts.calls.map(([{ sandbox }], i) => ({
      from: starts.invocationCallOrder[i] ?? 0,
      to: exits.invocationCallOrder[exits.calls.findIndex(([id]) => id === sandbox)] ?? Infinity,
    }));
    return Math.max(
      ...spans.map((one) => spans.filter(({ from, to }) => from <= one.from && one.from < to).length),
    );
  };
}
