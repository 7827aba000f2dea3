/**
 * A data plane that begins with its file lets requests wait until a leader has confirmed it, or nobody could
 * be asked.
 */
import { describe, expect, it } from 'vitest';
import { StartupGate } from '../../../src/data-plane/tables/startup-gate.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

describe('requests that come before a leader was asked', () => {
  it('go on in their order once it has answered', () => {
    const gate = new StartupGate(new ManualClock(), 10);
    const served: number[] = [];
    gate.close(500);
    for (const n of [1, 2, 3]) expect(gate.wait(() => served.push(n))).toBe(true);
    expect([gate.isClosed, served]).toEqual([true, []]);
    gate.open();
    expect([gate.isClosed, served]).toEqual([false, [1, 2, 3]]);
  });

  it('go on without an answer when there was nobody to ask', () => {
    const clock = new ManualClock();
    const gate = new StartupGate(clock, 10);
    const served: number[] = [];
    gate.close(500);
    gate.wait(() => served.push(1));
    clock.advance(499);
    expect(served).toEqual([]);
    clock.advance(1);
    expect([gate.isClosed, served]).toEqual([false, [1]]);
  });

  it('are refused beyond a bound, and nothing waits where nothing is asked', () => {
    const gate = new StartupGate(new ManualClock(), 1);
    expect(gate.wait(() => undefined)).toBe(false);
    gate.close(500);
    expect([gate.wait(() => undefined), gate.wait(() => undefined)]).toEqual([true, false]);
  });
});
