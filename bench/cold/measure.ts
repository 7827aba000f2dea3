/** One rate: each of many functions at zero is called once. */
import { BatonError } from '../../src/lib/errors.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import { CpuMeter } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { callEach, registerCold } from './cluster.ts';
import { coldRow, type ColdRow } from './result.ts';

export interface Stretch {
  readonly rate: number;
  readonly functions: number;
}

/** Calls before the measurement, so that it does not include what Node compiles on first use. */
export const WARM_UP: Stretch = { rate: 200, functions: 1_000 };

const PLACED = 'baton_leader_events_total{kind="placed"}';

/** Numbers the measurements, so that the names of their functions differ. */
let series = 0;

/** The arrivals of a rate are the same in every run. */
export async function measureRate(
  cluster: BenchCluster,
  { rate, functions }: Stretch,
  bench: Bench,
): Promise<ColdRow> {
  series++;
  const names = Array.from({ length: functions }, (_, n) => `cold-${series}-${n}`);
  await registerCold(cluster, names);
  await cluster.caller.connect();
  const { id: leader } = await cluster.untilLeader();
  const placedBefore = await cluster.sum('replica', PLACED);
  const cpu = new CpuMeter(cluster.pids());
  const load = await callEach(cluster, names, rate, `cold ${rate}`);
  const cpuUsPerStart = cpu.perOperation(load.latenciesMs.length);
  if (bench.isEnding()) throw new BatonError('canceled', 'interrupted');
  for (const [reason, { length }] of load.failures) bench.say(`${length} requests lost: ${reason}`);
  if ((await cluster.untilLeader()).id !== leader) bench.say(`${leader} lost its leadership during the run`);
  const placed = (await cluster.sum('replica', PLACED)) - placedBefore;
  const { rows } = await cluster.api.call('listSandboxes', {});
  const doubled = placed - new Set(rows.map((row) => row.function)).size;
  await cluster.remove(names);
  return coldRow(rate, load, { cpuUsPerStart, leader, doubled });
}
