/** The result for people: a table for the terminal, a picture for the page. */
import { barsSvg, type Bar } from '../lib/bars.ts';
import { table } from '../lib/table.ts';
import type { ColdRow, NamedRow } from './result.ts';

type Columns = Readonly<Record<string, (row: NamedRow) => number>>;

const FIGURES: Columns = {
  'offered/s': (row) => row.rate,
  'starts/s': (row) => row.achieved,
  'p50, ms': (row) => row.p50Ms,
  'p99, ms': (row) => row.p99Ms,
  'CPU, µs': (row) => row.totalCpuUsPerStart,
  'leader, µs': (row) => row.leaderCpuUsPerStart,
  'allocated, KB': (row) => Math.round(row.allocatedBytesPerStart / 1_000),
  decisions: (row) => row.decisionsPerStart,
  'young GC, ms': (row) => row.youngPausesMs.p50,
  refused: (row) => row.refusedMs.n,
  lost: (row) => row.lost,
  'without a start': (row) => row.warm,
  'started twice': (row) => row.doubled,
  elections: (row) => row.elections,
};

/** Without the columns that have only zeros. */
export function coldTable(rows: readonly NamedRow[]): string {
  if (rows.length === 0) return '';
  const columns = Object.entries(FIGURES).filter(([, of]) => rows.some((row) => of(row) !== 0));
  return table([
    ['costs for each request', ...columns.map(([title]) => title)],
    ...rows.map((row) => [
      row.name,
      ...columns.map(([, of]) => (of(row) === 0 ? '-' : of(row).toLocaleString('en'))),
    ]),
  ]);
}

export function headlineText(row: ColdRow | undefined): string {
  if (row === undefined) return '  the cluster fell behind at each offered rate\n';
  const { achieved, p50Ms, p99Ms, leaderCpuUsPerStart, totalCpuUsPerStart } = row;
  const latency = `p50 ${p50Ms} ms, p99 ${p99Ms} ms`;
  const cpu = `${leaderCpuUsPerStart} µs of CPU for each in the leader, ${totalCpuUsPerStart} in all processes`;
  return `  without falling behind: ${achieved.toLocaleString('en')} starts a second, ${latency}; ${cpu}\n`;
}

export function coldSvg(rows: readonly NamedRow[], footer: string): string {
  const bars = (figure: 'achieved' | 'p50Ms' | 'p99Ms' | 'totalCpuUsPerStart', unit: string): Bar[] =>
    rows.map((row) => ({
      label: row.rate === 0 ? row.name : `${row.name}, ${row.rate.toLocaleString('en')}/s`,
      value: row[figure],
      text: `${row[figure].toLocaleString('en')} ${unit}`,
      colour: row.name === 'bare path' ? '#999999' : '#4477aa',
    }));
  const panels = [
    { title: 'served starts', bars: bars('achieved', 'a second') },
    { title: 'latency from the due time, median', bars: bars('p50Ms', 'ms') },
    { title: 'latency from the due time, 99th percentile', bars: bars('p99Ms', 'ms') },
    { title: 'CPU for each request', bars: bars('totalCpuUsPerStart', 'µs') },
  ];
  return barsSvg('Cold starts: each request is a start and a stop', panels, footer);
}
