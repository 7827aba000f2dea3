/** The measurements of `--data-planes`, `--before` and `--tail`. All callers are at the first data plane. */
import { barsSvg, type Bar } from '../lib/bars.ts';
import type { BenchCluster, ClusterPlan } from '../lib/cluster.ts';
import type { Machine } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { buildsTable, compareBuilds, type BuildComparison } from './before.ts';
import { openColdCluster } from './cluster.ts';
import { dataPlanesTable, measureDataPlanes, MOST_ADDED_PERCENT, type DataPlanesRow } from './data-planes.ts';
import { measureRate, WARM_UP, type Stretch } from './measure.ts';
import { holds } from './result.ts';
import { measureTail, tailTable, type Tail } from './tail.ts';

export interface WholePathOptions {
  /** Ascending. */
  readonly dataPlanes: readonly number[];
  /** The `baton.js` of the other build. */
  readonly before: string | undefined;
  readonly tail: boolean;
  readonly stretch: Stretch;
  readonly rounds: number;
  readonly most: number;
}

export interface WholePath {
  readonly ok: boolean;
  readonly rows: readonly DataPlanesRow[];
  readonly builds: BuildComparison | undefined;
  readonly tail: Tail | undefined;
}

/** Prints each table when it is complete. */
export async function measureWholePath(options: WholePathOptions, bench: Bench): Promise<WholePath> {
  const { dataPlanes, before, stretch, rounds, most } = options;
  const open = async (name: string, plan: ClusterPlan = {}): Promise<BenchCluster> => {
    const room = Math.max(WARM_UP.functions, most);
    const cluster = await openColdCluster(bench, name, room, { ...plan, calledDataPlanes: 1 });
    await measureRate(cluster, WARM_UP, bench);
    return cluster;
  };
  const clusters: BenchCluster[] = [];
  for (const count of dataPlanes) clusters.push(await open(`with-${count}`, { dataPlanes: count }));
  const rows = await measureDataPlanes(clusters, stretch, rounds, bench);
  if (rows.length > 0) process.stdout.write(dataPlanesTable(rows));
  for (const cluster of clusters) await cluster.close();

  let builds: BuildComparison | undefined;
  if (before !== undefined) {
    const pair = { now: await open('now'), before: await open('before', { program: before }) };
    builds = await compareBuilds(pair, options, bench);
    process.stdout.write(buildsTable(builds));
    for (const cluster of Object.values(pair)) await cluster.close();
  }

  const tail = options.tail ? await measureTail(await open('tail'), stretch) : undefined;
  if (tail !== undefined) process.stdout.write(tailTable(tail));
  const isCheap = rows.every(({ addedPercent }) => addedPercent <= MOST_ADDED_PERCENT);
  return { ok: isCheap && holds(rows) && builds?.ok !== false && !tail?.lost, rows, builds, tail };
}

export function wholePathSvg({ rows, builds, tail }: WholePath, machine: Machine): string {
  const bar = (label: string, value: number, unit: string): Bar => ({
    label,
    value,
    text: `${value.toLocaleString('en')} ${unit}`,
    colour: '#4477aa',
  });
  const both = (figure: 'held' | 'p99Ms', unit: string): Bar[] =>
    builds ? [bar('now', builds.now[figure], unit), bar('before', builds.before[figure], unit)] : [];
  const panels = [
    {
      title: 'CPU of a start without the idle cost, by the number of data planes',
      bars: rows.map((row) => bar(`${row.dataPlanes}`, row.totalCpuUsPerStart - row.idleCpuUsPerStart, 'µs')),
    },
    { title: 'sustained rate (p50 ≤ 10 ms, p99 ≤ 100 ms)', bars: both('held', 'a second') },
    { title: `p99 at ${builds?.now.rate} a second`, bars: both('p99Ms', 'ms') },
    {
      title: 'stages of the slowest percent',
      bars: tail?.stages.map(({ stage, slowestMs }) => bar(stage, slowestMs, 'ms')) ?? [],
    },
  ];
  return barsSvg(
    'Cold starts, with all callers at one data plane',
    panels.filter(({ bars }) => bars.length > 0),
    `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`,
  );
}
