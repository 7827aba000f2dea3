/** The CPU per request of a function that logs one line, in its sandbox and its worker together. */
import type { ClusterView } from '../../src/hosting/local/local-cluster.ts';
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { until } from '../../src/lib/waiting.ts';
import { median } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { up, upBefore } from '../warm/access.ts';
import { LoadGenerator } from '../warm/load.ts';
import { withClient } from '../warm/upstream.ts';
import { ratioOf, type Row } from './row.ts';
import { uploadSource } from './source.ts';

const NAME = 'talker';
const SOURCE = `export default (request) => {
  console.log(JSON.stringify({ level: 'info', message: 'served', method: request.method, url: request.url }));
  return 'ok';
};`;
const LOAD = { connections: 16, bodyBytes: 2 };
const WARM_UP_ROUNDS = 3;

/** Both clusters are under load at the same time, so that a drift of the machine favours neither. */
export async function measureCpu(
  bench: Bench,
  before: string,
  { rounds, seconds }: { readonly rounds: number; readonly seconds: number },
): Promise<Row[]> {
  demandPrograms('wrk');
  const meters = [
    await meterOf(bench, await upBefore(bench, before, 'before')),
    await meterOf(bench, await up(bench, 'now')),
  ];
  const measured: number[][] = [];
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    bench.say(round < 0 ? 'warming up' : `round ${round + 1} of ${rounds}`);
    const figures = await Promise.all(meters.map((meter) => meter(seconds)));
    if (round >= 0) measured.push(figures);
  }
  const over = (figure: (round: number[]) => number): number => median(measured.map(figure));
  return [
    { name: 'CPU per request, before', value: Math.round(over(([old = 0]) => old)), unit: 'µs' },
    { name: 'CPU per request, now', value: Math.round(over(([, now = 0]) => now)), unit: 'µs' },
    {
      name: 'CPU per request, ratio',
      value: over(([old = 0, now = 0]) => ratioOf(now, old)),
      unit: '×',
    },
  ];
}

async function meterOf(bench: Bench, cluster: ClusterView): Promise<(seconds: number) => Promise<number>> {
  const sandbox = await withClient(cluster, async (client) => {
    await (
      await uploadSource(client, bench.directory, NAME, SOURCE)
    )({ min: 1, max: 1 });
    const attempt = async (): Promise<number | undefined> =>
      (await client.call('listSandboxes', {})).rows.find(({ state }) => state === 'ready')?.pid;
    return until(systemClock, attempt, { what: 'a sandbox', everyMs: POLL_MS, timeoutMs: 10_000 });
  });
  const used = (): number => cpuUs(sandbox) + cpuUs(cluster.workers[0]?.pid ?? 0);
  const generator = new LoadGenerator(bench.directory, NAME);
  return async (seconds) => {
    const startUs = used();
    const { requests, failed } = await generator.run(
      new URL(cluster.dataPlanes[0]?.url ?? '').host,
      LOAD,
      seconds,
    );
    if (failed > 0) throw new BatonError('unavailable', `${failed} requests failed`);
    return (used() - startUs) / requests;
  };
}
