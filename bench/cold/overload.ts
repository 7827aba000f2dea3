/** More starts than the cluster can serve, from a caller that opens connections without bound. */
import { median, round } from '../lib/figures.ts';
import { climb } from './curve.ts';
import { BURST_SECONDS, Cycle, type Setup } from './cycle.ts';
import { offering } from './loads.ts';
import { highestRate, holds, type NamedRow, type Part } from './result.ts';

/** Of the highest served rate. */
const OVERLOAD = 1.5;
const CALM = 0.5;
const STEP = 1.2;
/**
 * Below this share of the offered rate, the cluster is saturated. A single long pause already costs a step a
 * tenth.
 */
const SATURATED = 0.8;

export async function measureOverload(
  setup: Setup,
  rates: readonly number[],
  seconds: number,
  rounds: number,
): Promise<Part> {
  const cycle = await Cycle.open(setup, 'overload');
  await Cycle.warmUp([cycle], setup);
  const curve = await climb(cycle, setup, rates, seconds);
  for (let rate = Math.max(...rates); highestRate(curve) >= SATURATED * rate;) {
    rate = Math.ceil(STEP * rate);
    curve.push(...(await climb(cycle, setup, [rate], seconds)));
  }
  const highest = highestRate(curve);
  const rate = Math.round(OVERLOAD * highest);
  const overloads: NamedRow[] = [];
  while (overloads.length < rounds) {
    setup.bench.say(`overload ${overloads.length + 1} of ${rounds}: ${rate} starts a second`);
    await cycle.cluster.untilAtZero();
    // At most one cycle: a second request for a function that still waits would need no start.
    const callers = offering(rate, Math.min(seconds, (setup.functions - 1) / rate));
    overloads.push({ name: 'overload', ...(await cycle.measure(callers)) });
  }
  await cycle.cluster.untilAtZero();
  const after = await cycle.measure(offering(Math.ceil(CALM * highest), BURST_SECONDS));
  await cycle.cluster.close();
  const served = median(overloads.map(({ achieved }) => achieved));
  const ratio = round(served / highest);
  const rows = [...curve, ...overloads, { name: 'afterwards', ...after }];
  return {
    ok: holds(rows),
    rows,
    figures: { overload: { highest, rate, served, ratio } },
    text: `  served in overload: ${served} a second, ${ratio} of the highest rate\n`,
  };
}
