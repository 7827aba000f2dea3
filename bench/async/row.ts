/** One figure of the benchmark beside its baseline from the same run. */
import { round } from '../lib/figures.ts';

export interface Measured {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  /** The name of the baseline. */
  readonly against: string;
  readonly baseline: number;
  /** False: the result is wrong. */
  readonly ok?: boolean;
  /** Only in the JSON. */
  readonly details?: object;
}

export interface Row extends Measured {
  readonly ratio: number;
  readonly ok: boolean;
}

export function rowOf(measured: Measured): Row {
  const { value, baseline, ok = true } = measured;
  const ratio = value / baseline;
  const figures = { value: round(value), baseline: round(baseline), ratio: round(ratio) };
  return { ...measured, ...figures, ok };
}

export async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}
