/** First starts of functions while thousands of requests wait for another one. */
import type { Answer } from '../../cluster/testbed/caller.ts';
import { Load } from '../../cluster/testbed/load.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import { distribution, round } from '../lib/figures.ts';
import { registerCold } from './cluster.ts';
import { Cycle, type Setup } from './cycle.ts';
import type { Part } from './result.ts';

/** As many as one data plane queues for a function. */
const QUEUED = 10_000;
const STARTS = 30;
const PAUSE_MS = 50;
const FILL_TIMEOUT_MS = 60_000;
/** Ten sandboxes that take one request at a time answer a hundred a second. */
const STORM = { concurrency: 1, max: 10, queueTimeoutMs: 600_000 };
const BUSY_MS = 100;

export async function measureStorm(setup: Setup): Promise<Part> {
  const { bench } = setup;
  const cycle = await Cycle.open(setup, 'storm');
  const { cluster } = cycle;
  await Cycle.warmUp([cycle], setup);
  const namesOf = (stage: string): string[] => Array.from({ length: STARTS }, (_, n) => `${stage}-${n}`);
  const [calm, beside] = [namesOf('calm'), namesOf('beside')];
  await registerCold(cluster, ['storm'], STORM);
  await registerCold(cluster, [...calm, ...beside]);
  await cluster.caller.connect();
  const withoutMs = await startEach(cluster, calm);
  bench.say(`${QUEUED} requests to one function`);
  let failed = 0;
  const send = cluster.caller.sender(() => `/function/storm?busyMs=${BUSY_MS}`);
  const storm = new Load(send, ({ failure }) => (failed += Number(failure !== ''))).closedLoop(QUEUED);
  bench.atEnd(async () => storm.halt());
  await cluster.until('all requests of the storm queued', FILL_TIMEOUT_MS, async () => {
    return (await cluster.sum('data-plane', 'baton_data_plane_queued')) >= QUEUED - STORM.max * 2;
  });
  const besideMs = await startEach(cluster, beside);
  storm.halt();
  if (bench.isEnding()) throw new BatonError('canceled', 'interrupted');
  const [without, during] = [distribution(withoutMs), distribution(besideMs)];
  const delayMs = round(during.p50 - without.p50);
  const lost = failed + 2 * STARTS - without.n - during.n;
  await cluster.close();
  return {
    ok: lost === 0,
    rows: [],
    figures: { storm: { queued: QUEUED, withoutMs: without, besideMs: during, delayMs, lost } },
    text: `  p50 of a start: ${without.p50} ms alone, ${during.p50} ms beside ${QUEUED} queued requests; ${lost} lost\n`,
  };
}

/** @returns the latencies of those that were served */
async function startEach(cluster: BenchCluster, names: readonly string[]): Promise<readonly number[]> {
  const latenciesMs: number[] = [];
  for (const [n, name] of names.entries()) {
    const sentMs = systemClock.now();
    const { status } = await new Promise<Answer>((resolve) =>
      cluster.caller.get(n, `/function/${name}`, resolve),
    );
    if (status === 200) latenciesMs.push(systemClock.now() - sentMs);
    await sleep(systemClock, PAUSE_MS);
  }
  return latenciesMs;
}
