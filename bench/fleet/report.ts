/** The tables and the picture of `bench -- fleet`. */
import { barsSvg } from '../lib/bars.ts';
import { table } from '../lib/table.ts';
import { FIGURES, missesOf, type Row, type SeriesResult, type Settling } from './result.ts';

const COLOURS = { hosts: '#0077bb', functions: '#009988' } as const;

const shown = (value: number): string => Math.round(value).toLocaleString('en');

function settlingLines({
  hosts,
  watchMs,
  idleElections,
  burstMs,
  burstElections,
  healthyMs,
  afterBurst,
}: Settling): string[] {
  const health = healthyMs === null ? 'not healthy' : `healthy after ${shown(healthyMs)} ms`;
  return [
    `${hosts} hosts, idle for ${watchMs / 1_000} s: ${idleElections} elections`,
    `a burst of ${burstMs / 1_000} s: ${burstElections} elections, ${health}`,
    `right after it: ${shown(afterBurst.corePercent)} % of a core, ${shown(afterBurst.sentKiBPerSecond)} KiB/s`,
  ];
}

export function seriesText(result: SeriesResult): string {
  const { rows, atOnce, settling } = result;
  const figures = { hosts: (row: Row) => row.hosts, functions: (row: Row) => row.functions, ...FIGURES };
  const cells = Object.entries(figures).map(([name, figureOf]) => [name, ...rows.map(figureOf).map(shown)]);
  const lines = [
    `${atOnce.deployments} deployments at once: ${atOnce.errors.length} failed`,
    ...new Set(atOnce.errors),
    ...(settling === undefined ? [] : settlingLines(settling)),
    ...missesOf(result).map((miss) => `missed: ${miss}`),
  ];
  return `${table(cells)}\n${lines.map((line) => `  ${line}\n`).join('')}\n`;
}

export function fleetSvg(rows: readonly Row[]): string {
  const panels = Object.entries(FIGURES).map(([title, figureOf]) => ({
    title,
    bars: rows.map((row) => ({
      label: `${row.hosts} hosts, ${shown(row.functions)} functions`,
      value: figureOf(row),
      text: shown(figureOf(row)),
      colour: COLOURS[row.grows],
    })),
  }));
  return barsSvg('The costs of a growing cluster', panels, 'All hosts share one machine.');
}
