/**
 * Images start and stop for many minutes, at a share of the rate that lasts seconds. Pools that rest or leak
 * show only here.
 */
import { readdirSync } from 'node:fs';
import { textOf } from '../../src/os/kernel-files.ts';
import { barsSvg } from '../lib/bars.ts';
import { distribution, round, type Distribution } from '../lib/figures.ts';
import { rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { table } from '../lib/table.ts';
import { imageIn } from '../start/subjects.ts';
import { Bursts } from './bursts.ts';
import { heldRate, streams } from './image.ts';
import type { Check, PartOptions, PartResult } from './part.ts';

const SHARE = 0.8;
const FIRST_RATE = 40;

/** Resource usage of the machine and the worker at the end of a minute. */
interface Pools {
  readonly trackedConnections: number;
  readonly timeWait: number;
  readonly memoryCgroups: number;
  readonly workerDescriptors: number;
  readonly workerMiB: number;
}

interface MinuteRow extends Pools {
  readonly minute: number;
  readonly firstByteMs: Distribution;
  readonly failedRequests: number;
}

function poolsOf(worker: number): Pools {
  const figure = (path: string, pattern: RegExp): number => Number(pattern.exec(textOf(path))?.[1] ?? 0);
  return {
    trackedConnections: figure('/proc/sys/net/netfilter/nf_conntrack_count', /(\d+)/),
    timeWait: figure('/proc/net/sockstat', / tw (\d+)/),
    memoryCgroups: figure('/proc/cgroups', /^memory\s+\d+\s+(\d+)/m),
    workerDescriptors: readdirSync(`/proc/${worker}/fd`).length,
    workerMiB: Math.round(rssMiB(worker)),
  };
}

export async function measureLasting(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { minutes, large, tls, footnote } = options;
  demandPrograms('busybox', 'skopeo', 'umoci');
  const baton = await Bursts.open(bench, 'lasting', (await imageIn(bench.directory)).packaged, tls);
  bench.say('lasting: warming up');
  await baton.burst(large);
  const brief = heldRate(await streams(bench, baton, FIRST_RATE));
  const perSecond = Math.max(1, Math.floor(brief * SHARE));
  const pools: Pools[] = [];
  const { waitedMs, warm } = await baton.stream(perSecond, minutes * 60, () => {
    pools.push(poolsOf(baton.workerPid));
    bench.say(`${perSecond} starts a second: minute ${pools.length} of ${minutes}`);
  });
  await baton.close();
  const rows = pools.map((held, i): MinuteRow => {
    const own = waitedMs.slice(i * 60 * perSecond, (i + 1) * 60 * perSecond);
    const firstByteMs = distribution(own.filter(Number.isFinite));
    return { minute: i + 1, firstByteMs, failedRequests: own.length - firstByteMs.n, ...held };
  });
  const p99Of = (row: MinuteRow | undefined): number => row?.firstByteMs.p99 ?? Number.NaN;
  const checks: Check[] = [
    { name: `starts a second: ${SHARE} × the ${brief} that last seconds`, value: perSecond },
    { name: 'failed requests', value: waitedMs.filter((ms) => !Number.isFinite(ms)).length, atMost: 0 },
    { name: 'requests that found a sandbox', value: warm, atMost: 0 },
    {
      name: 'p99 of the last minute ÷ of the second',
      value: round(p99Of(rows.at(-1)) / p99Of(rows[1])),
    },
  ];
  const bars = rows.map((row) => ({
    label: `minute ${row.minute}`,
    value: p99Of(row),
    text: `${p99Of(row).toFixed(0)} ms`,
    colour: '#4477aa',
  }));
  const svg = barsSvg(
    `${perSecond} starts and stops a second`,
    [{ title: 'time to the first byte, p99', bars }],
    footnote,
  );
  return { rows, checks, table: minuteTable(rows), svg };
}

function minuteTable(rows: readonly MinuteRow[]): string {
  return table([
    [
      'minute',
      'p50, ms',
      'p99, ms',
      'failed',
      'conntrack',
      'TIME_WAIT',
      'cgroups',
      'worker’s files',
      'worker, MiB',
    ],
    ...rows.map((row) =>
      [
        row.minute,
        row.firstByteMs.p50,
        row.firstByteMs.p99,
        row.failedRequests,
        row.trackedConnections,
        row.timeWait,
        row.memoryCgroups,
        row.workerDescriptors,
        row.workerMiB,
      ].map((value) => value.toFixed(0)),
    ),
  ]);
}
