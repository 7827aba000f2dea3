/** The highest rate that a path holds, found by going up in steps and then halfway back. */
import { median } from '../lib/figures.ts';
import type { ColdRow } from './result.ts';

const FIRST_RATE = 400;
const STEP = 1.4;
/** At each rate. */
export const SEARCH_SECONDS = 3;
/** The rate is known to this factor. */
const PRECISION = 1.1;

/** The targets for a rate to count as held. */
export function isHeld({ rate, achieved, p50Ms, p99Ms, lost, doubled }: ColdRow): boolean {
  return achieved >= 0.95 * rate && p50Ms <= 10 && p99Ms <= 100 && lost === 0 && doubled === 0;
}

/** @returns 0 if not even a small fraction of the first rate is held */
export async function heldRate(
  measure: (rate: number) => Promise<ColdRow>,
  most: number,
  first: number = FIRST_RATE,
): Promise<number> {
  // One bad second of the machine must not decide: a rate fails twice.
  const holds = async (rate: number): Promise<boolean> =>
    isHeld(await measure(rate)) || isHeld(await measure(rate));
  let low = 0;
  let high = first;
  while (high <= most && (await holds(high))) {
    low = high;
    high = Math.round(high * STEP);
  }
  while (low === 0 ? high > FIRST_RATE / 16 : high / low > PRECISION) {
    const middle = Math.round(low === 0 ? high / 2 : Math.sqrt(low * high));
    if (middle > most) break;
    if (await holds(middle)) low = middle;
    else high = middle;
  }
  return low;
}

/** Each figure's median over the rounds, but the worst of what must not happen. */
export function medianRow(rows: readonly ColdRow[]): ColdRow {
  const over = (of: (row: ColdRow) => number): number => median(rows.map(of));
  return {
    rate: over(({ rate }) => rate),
    achieved: over(({ achieved }) => achieved),
    p50Ms: over(({ p50Ms }) => p50Ms),
    p99Ms: over(({ p99Ms }) => p99Ms),
    leaderCpuUsPerStart: over(({ leaderCpuUsPerStart }) => leaderCpuUsPerStart),
    totalCpuUsPerStart: over(({ totalCpuUsPerStart }) => totalCpuUsPerStart),
    lost: Math.max(...rows.map(({ lost }) => lost)),
    doubled: Math.max(...rows.map(({ doubled }) => doubled)),
    sentLateP99Ms: over(({ sentLateP99Ms }) => sentLateP99Ms),
  };
}
