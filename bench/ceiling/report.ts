/** The result for people: a table for the terminal, a picture for the page. */
import { barsSvg, type Bar } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { DATA_PLANES, WORKERS } from './cluster.ts';
import { SUSTAINED_P99_MS, type Ceiling, type CeilingRow } from './measure.ts';

const BLUE = '#4477aa';
const GREY = '#999999';

const LIMITS: Readonly<Record<Ceiling['limit'], string>> = {
  leader: 'the leader is the limit',
  'driver-and-bus': 'the driver and the bus are the limit',
  none: 'no limit was reached',
};

const number = (value: number): string => value.toLocaleString('en');

const summary = ({ rate, leaderCpuUsPerStart, limit }: Ceiling): string =>
  `${number(rate)} placements a second, ${leaderCpuUsPerStart} µs of leader CPU each; ${LIMITS[limit]}`;

const setting = ({ cpu, node }: Machine): string =>
  `${WORKERS} workers, ${DATA_PLANES} data planes; the leader on one core of ${cpu}, Node ${node}`;

export function ceilingTable(rows: readonly CeilingRow[], ceiling: Ceiling, machine: Machine): string {
  const line = (label: string, of: (row: CeilingRow) => number): string[] => [
    label,
    ...rows.map((row) => number(of(row))),
  ];
  const figures = table([
    line('placements offered, /s', ({ rate }) => rate),
    line('placed, /s', ({ achieved }) => achieved),
    line('demand to endpoint, p50, ms', ({ latencyMs }) => latencyMs.p50),
    line('p99, ms', ({ latencyMs }) => latencyMs.p99),
    line('sent late, p99, ms', ({ sentLateP99Ms }) => sentLateP99Ms),
    line('leader CPU, µs per start', ({ leaderCpuUsPerStart }) => leaderCpuUsPerStart),
    line('leader CPU, µs per later stop', ({ leaderCpuUsPerStop }) => leaderCpuUsPerStop),
    line('leader, % of its core', ({ busyPct }) => busyPct.leader),
    line('bus, % of the other core', ({ busyPct }) => busyPct.bus),
    line('driver, % of the other core', ({ busyPct }) => busyPct.driver),
  ]);
  return [
    figures,
    `  sustained with p99 ≤ ${SUSTAINED_P99_MS} ms: ${summary(ceiling)}`,
    `  ${setting(machine)}\n`,
  ].join('\n');
}

export function ceilingSvg(rows: readonly CeilingRow[], ceiling: Ceiling, machine: Machine): string {
  const bars = (of: (row: CeilingRow) => number, unit: string, target?: number): Bar[] =>
    rows.map((row) => ({
      label: `${number(row.rate)} a second`,
      value: of(row),
      text: `${number(of(row))} ${unit}`,
      colour: row.sustained ? BLUE : GREY,
      ...(target === undefined ? {} : { target }),
    }));
  return barsSvg(
    summary(ceiling),
    [
      {
        title: `from demand to endpoint, 99th percentile (grey: above ${SUSTAINED_P99_MS} ms)`,
        bars: bars(({ latencyMs }) => latencyMs.p99, 'ms', SUSTAINED_P99_MS),
      },
      { title: 'CPU of the leader for each start', bars: bars((row) => row.leaderCpuUsPerStart, 'µs') },
      { title: 'use of the leader’s core', bars: bars(({ busyPct }) => busyPct.leader, '%') },
      {
        title: 'use of the other core, by the bus and the driver',
        bars: bars(({ busyPct }) => busyPct.bus + busyPct.driver, '%'),
      },
    ],
    setting(machine),
  );
}
