/** The result for people: a table for the terminal, a picture for the page. */
import { cdfSvg, type CdfPanel } from '../lib/cdf.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { INVOCATIONS, type Samples, type TraceRow, type TraceTotals } from './result.ts';

const COLOURS = { warm: '#cc3311', cold: '#4477aa' } as const;

export function traceTable(totals: TraceTotals, rows: readonly TraceRow[], machine: Machine): string {
  const line = (label: string, of: (row: TraceRow) => number): string[] => [
    label,
    ...rows.map((row) => (row.schedulingMs.n === 0 ? '' : of(row).toLocaleString('en'))),
  ];
  const { functions, sent, failed, perSecond, sentLateMs, perFunctionSchedulingMs: means } = totals;
  return [
    table([
      ['', ...rows.map(({ invocations }) => invocations)],
      line('invocations', ({ schedulingMs }) => schedulingMs.n),
      line('scheduling latency, p50, ms', ({ schedulingMs }) => schedulingMs.p50),
      line('scheduling latency, p99, ms', ({ schedulingMs }) => schedulingMs.p99),
      line('functions', ({ functionSchedulingMs }) => functionSchedulingMs.n),
      line('  per-function medians, p50, ms', ({ functionSchedulingMs }) => functionSchedulingMs.p50),
      line('  per-function medians, p99, ms', ({ functionSchedulingMs }) => functionSchedulingMs.p99),
      line('slowdown, p50', ({ slowdown }) => slowdown.p50),
      line('slowdown, p99', ({ slowdown }) => slowdown.p99),
    ]),
    `  ${failed} of ${sent.toLocaleString('en')} invocations failed; ${functions} functions, ${perSecond} invocations a second\n`,
    `  per-function scheduling latency (means, warm and cold): p50 ${means.p50} ms, p99 ${means.p99} ms\n`,
    `  sent late: p50 ${sentLateMs.p50} ms, p99 ${sentLateMs.p99} ms\n`,
    `  ${machine.cores} cores ${machine.cpu}, Linux ${machine.kernel}, Node ${machine.node}; everything on one machine\n`,
  ].join('\n');
}

export function traceSvg(
  { functions, perSecond }: TraceTotals,
  samples: Readonly<Record<TraceRow['invocations'], Samples>>,
  machine: Machine,
): string {
  const panel = (title: string, unit: string, of: keyof Samples): CdfPanel => ({
    title,
    unit,
    lines: INVOCATIONS.map((label) => ({ label, values: samples[label][of], colour: COLOURS[label] })),
  });
  return cdfSvg(
    `A trace of ${functions} functions, ${perSecond} invocations a second`,
    [
      panel('Scheduling latency of invocations', ' ms', 'schedulingMs'),
      panel('Scheduling latency per function (median)', ' ms', 'functionSchedulingMs'),
      panel('Slowdown: end-to-end latency over execution time', '', 'slowdown'),
    ],
    `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`,
  );
}
