/**
 * Latency over the offered rate, the highest served rate, and the first seconds of a young and of a rested
 * cluster.
 */
import { BarePath } from './bare/path.ts';
import { BURST_SECONDS, Cycle, REST_MS, type Setup } from './cycle.ts';
import { offering, saturatingFor } from './loads.ts';
import { headlineText } from './report.ts';
import { headlineOf, highestRate, holds, type NamedRow, type Part } from './result.ts';

const BURST_RATE = 1_000;
/** The bare path has no stops that follow seconds later, so a short time suffices. */
const BARE_SECONDS = 4;

/** Each rate begins at zero, so that the stops of one that was too high do not delay the next. */
export async function climb(
  cycle: Cycle,
  { bench }: Setup,
  rates: readonly number[],
  seconds: number,
): Promise<NamedRow[]> {
  const rows: NamedRow[] = [];
  for (const rate of rates) {
    bench.say(`${rate} starts a second`);
    await cycle.cluster.untilAtZero();
    rows.push({ name: 'warmed up', ...(await cycle.measure(offering(rate, seconds))) });
  }
  return rows;
}

export async function measureCurve(setup: Setup, rates: readonly number[], seconds: number): Promise<Part> {
  const cycle = await Cycle.open(setup, 'curve');
  const { cluster } = cycle;
  const burst = offering(Math.min(BURST_RATE, Math.max(...rates)), BURST_SECONDS);
  const young = { name: 'young', ...(await cycle.measure(burst)) };
  await Cycle.warmUp([cycle], setup);
  const saturated = { name: 'saturated', ...(await cycle.measure(saturatingFor(seconds))) };
  const curve = await climb(cycle, setup, rates, seconds);
  await cluster.untilAtZero();
  setup.bench.say('measuring the bare path while the cluster rests');
  const [bare] = await Promise.all([measureBare(setup, rates, seconds), cluster.pause(REST_MS)]);
  const rested = { name: 'rested', ...(await cycle.measure(burst)) };
  await cluster.close();
  const own = [...curve, saturated, young, rested];
  const servedRate = highestRate([...curve, saturated]);
  const headline = headlineOf(curve);
  return {
    ok: holds(own),
    rows: [...own, ...bare],
    figures: { servedRate, headline },
    text: `  highest served rate: ${servedRate.toLocaleString('en')} starts a second\n${headlineText(headline)}`,
  };
}

async function measureBare({ bench }: Setup, rates: readonly number[], seconds: number): Promise<NamedRow[]> {
  const bare = await BarePath.open(bench);
  await bare.measure(saturatingFor(BARE_SECONDS));
  const rows: NamedRow[] = [];
  for (const rate of rates)
    rows.push({
      name: 'bare path',
      ...(await bare.measure(offering(rate, Math.min(seconds, BARE_SECONDS)))),
    });
  return rows;
}
