/** The table and the picture of the figures. */
import { barsSvg, type Bar } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { RATIO_TARGETS, TARGETS, type Comparison, type ScaleRow } from './result.ts';

const BLUE = '#4477aa';

export function scaleTable(
  rows: readonly ScaleRow[],
  comparison: Comparison | undefined,
  machine: Machine,
): string {
  const columns = comparison === undefined ? rows : [...rows, comparison.before];
  const ratio = (name: keyof typeof RATIO_TARGETS): string =>
    comparison === undefined ? '' : `${comparison[name]} × before, ≤ ${RATIO_TARGETS[name]}`;
  const line = (label: string, of: (row: ScaleRow) => number | string, wanted = ''): string[] => [
    label,
    ...columns.map((row) => String(of(row))),
    wanted,
  ];
  return [
    table([
      line('build', (row) => (row === comparison?.before ? 'before' : 'now'), 'target'),
      line('workers', ({ workers }) => workers),
      line('sandboxes', ({ sandboxes }) => sandboxes),
      line('heartbeats/s', ({ heartbeatsPerSecond }) => heartbeatsPerSecond),
      line('leader, % of a core', ({ leaderCpuPct }) => leaderCpuPct, `≤ ${TARGETS.leaderCpuPct}`),
      line('leader, MiB', ({ leaderRssMiB }) => leaderRssMiB, `≤ ${TARGETS.leaderRssMiB}`),
      line('new leader, ms', ({ newLeaderMs }) => newLeaderMs),
      line('state recovered, ms', ({ reconstructMs }) => reconstructMs, `≤ ${TARGETS.reconstructMs}`),
      line('  CPU of leader, ms', ({ reconstructCpuMs: cpu }) => cpu.leader, ratio('cpuRatio')),
      line('  total CPU, ms', ({ reconstructCpuMs: cpu }) => Object.values(cpu).reduce((a, b) => a + b)),
      line('  cold starts, p50 ms', ({ coldMs }) => coldMs.p50),
      line('  cold starts, p99 ms', ({ coldMs }) => coldMs.p99, ratio('coldP99Ratio')),
      line(
        'first cold start, ms',
        ({ firstPlacementMs }) => firstPlacementMs,
        `≤ ${TARGETS.firstPlacementMs}`,
      ),
      line('wrong kills', ({ wrongKills }) => wrongKills, '0'),
      line('wrong withdrawals', ({ wrongWithdrawals }) => wrongWithdrawals, '0'),
      line('extra elections', ({ extraElections }) => extraElections, '0'),
      line('cold calls, failed', ({ coldCalls, coldFailures }) => `${coldFailures} of ${coldCalls}`),
    ]),
    `  ${machine.cores} cores ${machine.cpu}, Linux ${machine.kernel}, Node ${machine.node}; everything on one machine\n`,
  ].join('\n');
}

export function scaleSvg(rows: readonly ScaleRow[], machine: Machine): string {
  const bars = (name: keyof typeof TARGETS, unit: string): Bar[] =>
    rows.map((row) => ({
      label: `${row.workers} workers, ${row.sandboxes} sandboxes`,
      value: row[name],
      text: `${row[name]} ${unit}`,
      colour: BLUE,
      target: TARGETS[name],
    }));
  return barsSvg(
    'A fleet of simulated workers, and its leader',
    [
      {
        title: 'leader, % of a core, one heartbeat per worker and second (red: at most)',
        bars: bars('leaderCpuPct', '%'),
      },
      { title: 'leader, resident memory', bars: bars('leaderRssMiB', 'MiB') },
      {
        title: 'leader killed: time from election until every sandbox is recovered',
        bars: bars('reconstructMs', 'ms'),
      },
      {
        title: 'leader killed: time from election to the first cold start',
        bars: bars('firstPlacementMs', 'ms'),
      },
    ],
    `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`,
  );
}
