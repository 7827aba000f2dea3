/** The CPU cost of each further data plane in a start, with all callers at the first. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BenchCluster } from '../lib/cluster.ts';
import { median, round } from '../lib/figures.ts';
import { CpuMeter } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import { medianRow } from './held.ts';
import { measureRate, type Stretch } from './measure.ts';
import type { ColdRow } from './result.ts';

export const MOST_ADDED_PERCENT = 5;
/** Until the removal of the last turn's functions is stored, and reports have slowed down. */
const SETTLE_MS = 4_000;
/** V8 compacts the heap of a process that has become idle. The lowest sample leaves that out. */
const IDLE = { samples: 9, seconds: 2 };

export interface DataPlanesRow extends ColdRow {
  readonly dataPlanes: number;
  /** The CPU of the idle cluster in the time between two starts. */
  readonly idleCpuUsPerStart: number;
  /** For each data plane more than in the first row, without the idle cost. The median of the rounds. */
  readonly addedPercent: number;
}

/** @param clusters by ascending number of data planes */
export async function measureDataPlanes(
  clusters: readonly BenchCluster[],
  stretch: Stretch,
  rounds: number,
  bench: Bench,
): Promise<DataPlanesRow[]> {
  const sides = clusters.map((cluster) => ({
    cluster,
    dataPlanes: cluster.dataPlanes.length,
    turns: [] as ColdRow[],
  }));
  for (let n = 1; n <= rounds; n++)
    for (const { cluster, dataPlanes, turns } of sides) {
      bench.say(`round ${n} of ${rounds}, data planes: ${dataPlanes}`);
      turns.push(await measureRate(cluster, stretch, bench));
    }
  const idle = await Promise.all(clusters.map((cluster) => idleCpuUs(cluster, stretch.rate)));
  const busyUs = (side: number, turn: number): number =>
    (sides[side]?.turns[turn]?.totalCpuUsPerStart ?? 0) - (idle[side] ?? 0);
  return sides.map(({ dataPlanes, turns }, side) => {
    const further = Math.max(1, dataPlanes - (sides[0]?.dataPlanes ?? 0));
    const growth = median(turns.map((_, turn) => busyUs(side, turn) / busyUs(0, turn) - 1));
    return {
      dataPlanes,
      ...medianRow(turns),
      idleCpuUsPerStart: idle[side] ?? 0,
      addedPercent: round((100 * growth) / further),
    };
  });
}

async function idleCpuUs(cluster: BenchCluster, rate: number): Promise<number> {
  await sleep(SETTLE_MS);
  const samples: number[] = [];
  while (samples.length < IDLE.samples) {
    const cpu = new CpuMeter(cluster.pids());
    await sleep(IDLE.seconds * 1_000);
    samples.push(Object.values(cpu.perOperation(rate * IDLE.seconds)).reduce((sum, us) => sum + us, 0));
  }
  return Math.min(...samples);
}

export function dataPlanesTable(rows: readonly DataPlanesRow[]): string {
  const line = (label: string, figure: keyof DataPlanesRow, wanted = ''): string[] => [
    label,
    ...rows.map((row) => row[figure].toLocaleString('en')),
    wanted,
  ];
  return table([
    line('data planes', 'dataPlanes', 'target'),
    line('served, /s', 'achieved'),
    line('p50, ms', 'p50Ms'),
    line('p99, ms', 'p99Ms'),
    line('total CPU, µs per start', 'totalCpuUsPerStart'),
    line('of that, idle', 'idleCpuUsPerStart'),
    line('added by each further one, %', 'addedPercent', `≤ ${MOST_ADDED_PERCENT}`),
    line('lost requests', 'lost', '0'),
  ]);
}
