/** The rows as a table and as bars. */
import { barsSvg } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import type { Row } from './row.ts';

const figure = (value: number): string => (value >= 100 ? value.toFixed(0) : value.toPrecision(3));

function targetOf({ least, most }: Row): string {
  if (least !== undefined) return `≥ ${least}`;
  return most === undefined ? '' : `≤ ${most}`;
}

export function asyncTable(rows: readonly Row[]): string {
  return table([
    ['', 'unit', 'baton', 'baseline', '', 'ratio', 'target', ''],
    ...rows.map((row) => [
      row.name,
      row.unit,
      figure(row.value),
      figure(row.baseline),
      `(${row.against})`,
      row.ratio.toFixed(2),
      targetOf(row),
      row.ok ? '' : 'MISSED',
    ]),
  ]);
}

export function asyncSvg(rows: readonly Row[], { cores, node }: Machine): string {
  const panels = rows.map(({ name, unit, value, against, baseline, ratio, least, most, ok }) => {
    const bound = least ?? most;
    const own = {
      label: 'baton',
      value,
      text: `${figure(value)} (${ratio.toFixed(2)} ×)`,
      colour: ok ? '#0077bb' : '#ee7733',
      ...(bound !== undefined && { target: bound * baseline }),
    };
    const other = { label: against, value: baseline, text: figure(baseline), colour: '#bbbbbb' };
    return { title: `${name} (${unit})`, bars: against === 'target' ? [own] : [own, other] };
  });
  const footnote = `Red line: the target. Orange: it was missed. ${cores} cores, Node ${node}.`;
  return barsSvg('Asynchronous calls', panels, footnote);
}
