/**
 * After a fault a function at zero is reachable when every data plane can start it, not when the luckiest one
 * can.
 */
import { expect, it } from 'vitest';
import { coldEverywhere } from '../../../bench/failover/fault.ts';

const FAULT_MS = 1_000;
const call = (dataPlane: number, sentMs: number, firstByteMs: number) => ({ dataPlane, sentMs, firstByteMs });

it('waits for the data plane that takes longest, and takes the first answer of each', () => {
  const calls = [call(0, 1_010, 1_060), call(0, 1_030, 1_050), call(1, 1_020, 1_400), call(1, 1_040, 1_300)];
  expect(coldEverywhere(2, calls, FAULT_MS)).toBe(300);
});

it('counts neither what was sent before the fault nor what was not answered by a new sandbox', () => {
  const calls = [call(0, 1_010, 1_060), call(1, 990, 1_100), call(1, 1_020, 0)];
  expect(coldEverywhere(2, calls, FAULT_MS)).toBeUndefined();
});
