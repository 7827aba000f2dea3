/** The rows as a table and as bars. */
import { barsSvg } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import type { Row } from './row.ts';

const figure = (value: number): string => (value >= 100 ? value.toFixed(0) : value.toPrecision(3));

export function asyncTable(rows: readonly Row[]): string {
  return table([
    ['', 'unit', 'baton', 'baseline', '', 'ratio', ''],
    ...rows.map((row) => [
      row.name,
      row.unit,
      figure(row.value),
      figure(row.baseline),
      `(${row.against})`,
      row.ratio.toFixed(2),
      row.ok ? '' : 'FAILED',
    ]),
  ]);
}

export function asyncSvg(rows: readonly Row[], { cores, node }: Machine): string {
  const panels = rows.map(({ name, unit, value, against, baseline, ratio, ok }) => {
    const own = {
      label: 'baton',
      value,
      text: `${figure(value)} (${ratio.toFixed(2)} ×)`,
      colour: ok ? '#0077bb' : '#ee7733',
    };
    const other = { label: against, value: baseline, text: figure(baseline), colour: '#bbbbbb' };
    return { title: `${name} (${unit})`, bars: [own, other] };
  });
  const footnote = `${cores} cores, Node ${node}.`;
  return barsSvg('Asynchronous calls', panels, footnote);
}
