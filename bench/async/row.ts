/** One figure of the benchmark beside its baseline from the same run. */
import { round } from '../lib/figures.ts';

export interface Measured {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  /** The name of the baseline. */
  readonly against: string;
  readonly baseline: number;
  /** Bounds of `value ÷ baseline`; neither: the row has no target. */
  readonly least?: number;
  readonly most?: number;
  /** Only in the JSON. */
  readonly details?: object;
}

export interface Row extends Measured {
  readonly ratio: number;
  readonly ok: boolean;
}

export function rowOf(measured: Measured): Row {
  const { value, baseline, least = -Infinity, most = Infinity } = measured;
  const ratio = value / baseline;
  const figures = { value: round(value), baseline: round(baseline), ratio: round(ratio) };
  return { ...measured, ...figures, ok: least <= ratio && ratio <= most };
}

export async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}
