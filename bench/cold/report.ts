/** The result for people: a table for the terminal, a picture for the page. */
import { barsSvg, type Bar } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { WANTED, type Comparison } from './comparison.ts';
import type { ColdRow } from './result.ts';

const BLUE = '#4477aa';
const GREY = '#999999';

export function coldTable(rows: readonly ColdRow[], comparison: Comparison, machine: Machine): string {
  const { held, bare, quarter } = comparison;
  const beside = (label: string, own: number, least: number, ratio: number, wanted: string): string[] => [
    label,
    own.toLocaleString('en'),
    least.toLocaleString('en'),
    `${ratio}`,
    wanted,
  ];
  const line = (label: string, of: (row: ColdRow) => number, wanted = ''): string[] => [
    label,
    ...rows.map((row) => of(row).toLocaleString('en')),
    wanted,
  ];
  return [
    table([
      line('cold starts offered, /s', ({ rate }) => rate, 'target'),
      line('served, /s', ({ achieved }) => achieved),
      line('p50, ms', ({ p50Ms }) => p50Ms),
      line('p99, ms', ({ p99Ms }) => p99Ms),
      line('leader CPU, µs per start', ({ leaderCpuUsPerStart }) => leaderCpuUsPerStart),
      line('total CPU, µs per start', ({ totalCpuUsPerStart }) => totalCpuUsPerStart),
      line('lost requests', ({ lost }) => lost, '0'),
      line('duplicate sandboxes', ({ doubled }) => doubled, '0'),
      line('sent late, p99, ms', ({ sentLateP99Ms }) => sentLateP99Ms),
    ]),
    table([
      ['compared with the bare path', 'baton', 'bare', 'ratio', 'target'],
      beside('sustained rate, /s', held, bare.held, comparison.heldRatio, `≥ ${WANTED.heldRatio}`),
      beside(
        `total CPU, µs per start, at ${quarter.rate}/s`,
        quarter.totalCpuUsPerStart,
        bare.quarter.totalCpuUsPerStart,
        comparison.cpuRatio,
        `≤ ${WANTED.cpuRatio}`,
      ),
      beside('p50, ms', quarter.p50Ms, bare.quarter.p50Ms, comparison.p50Ratio, `≤ ${WANTED.p50Ratio}`),
      beside('p99, ms', quarter.p99Ms, bare.quarter.p99Ms, comparison.p99Ratio, `≤ ${WANTED.p99Ratio}`),
    ]),
    `  ${machine.cores} cores ${machine.cpu}, Linux ${machine.kernel}, Node ${machine.node}; everything on one machine\n`,
  ].join('\n');
}

export function coldSvg(rows: readonly ColdRow[], { held, bare }: Comparison, machine: Machine): string {
  const bars = (of: (row: ColdRow) => number, unit: string): Bar[] =>
    rows.map((row) => ({
      label: `${row.rate.toLocaleString('en')} a second`,
      value: of(row),
      text: `${of(row).toLocaleString('en')} ${unit}`,
      colour: BLUE,
    }));
  return barsSvg(
    'Cold starts: one request to each of many functions at zero',
    [
      {
        title: 'sustained rate (p50 ≤ 10 ms, p99 ≤ 100 ms)',
        bars: [
          { label: 'baton', value: held, text: `${held.toLocaleString('en')} a second`, colour: BLUE },
          {
            label: 'the bare path',
            value: bare.held,
            text: `${bare.held.toLocaleString('en')} a second`,
            colour: GREY,
          },
        ],
      },
      { title: 'latency from the scheduled time, median', bars: bars(({ p50Ms }) => p50Ms, 'ms') },
      { title: 'latency from the scheduled time, 99th percentile', bars: bars(({ p99Ms }) => p99Ms, 'ms') },
      {
        title: 'CPU of the leader for each start',
        bars: bars(({ leaderCpuUsPerStart }) => leaderCpuUsPerStart, 'µs'),
      },
      {
        title: 'CPU of all processes for each start',
        bars: bars(({ totalCpuUsPerStart }) => totalCpuUsPerStart, 'µs'),
      },
    ],
    `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`,
  );
}
