/** What is reported of starts: figures, a table for the terminal, a picture for the page. */
import type { Panel } from '../lib/bars.ts';
import { distribution, median, round, type Distribution } from '../lib/figures.ts';
import { table } from '../lib/table.ts';
import type { Sample } from './starts.ts';

const LABELS = {
  node: 'Node, without baton',
  javascript: 'JavaScript in a jail, with a stem cell',
  'javascript-no-pool': 'JavaScript in a jail, no stem cell',
  program: 'static server, without baton',
  image: 'its image in a jail',
} as const;

export type Target = keyof typeof LABELS;
export type Round = Readonly<Record<Target, Sample>>;

export interface StartRow<Name extends string = string> {
  readonly target: Name;
  readonly firstByteMs: Distribution;
  /** Medians. */
  readonly stagesMs: Sample['stages'];
}

export interface StartResult {
  /** Both compare medians. */
  readonly ratioToNode: number;
  readonly imageOverProgramMs: number;
  readonly rows: readonly StartRow<Target>[];
}

export function startRow<Name extends string>(target: Name, samples: readonly Sample[]): StartRow<Name> {
  const names = new Set(samples.flatMap(({ stages }) => Object.keys(stages)));
  const medianOf = (name: string): number => median(samples.flatMap(({ stages }) => stages[name] ?? []));
  return {
    target,
    firstByteMs: distribution(samples.map(({ ms }) => ms)),
    stagesMs: Object.fromEntries(Array.from(names, (name) => [name, medianOf(name)])),
  };
}

export function resultOf(rounds: readonly Round[]): StartResult {
  const rowOf = (target: Target): StartRow<Target> =>
    startRow(
      target,
      rounds.map((each) => each[target]),
    );
  const p50 = (target: Target): number => rowOf(target).firstByteMs.p50;
  const ratioToNode = round(p50('javascript') / p50('node'));
  const imageOverProgramMs = round(p50('image') - p50('program'));
  return { ratioToNode, imageOverProgramMs, rows: (Object.keys(LABELS) as Target[]).map(rowOf) };
}

export function stageTable<Row extends StartRow>(
  rows: readonly Row[],
  labelOf: (row: Row) => string,
): string {
  const stages = [...new Set(rows.flatMap(({ stagesMs }) => Object.keys(stagesMs)))];
  const lines = rows.map((row) => [
    labelOf(row),
    ...[row.firstByteMs.p50, row.firstByteMs.p99, ...stages.map((stage) => row.stagesMs[stage])].map(
      (ms) => ms?.toFixed(1) ?? '',
    ),
  ]);
  return table([['to the first byte, ms', 'p50', 'p99', ...stages], ...lines]);
}

export function startTable({ rows, ratioToNode, imageOverProgramMs }: StartResult): string {
  return [
    stageTable(rows, ({ target }) => LABELS[target]),
    table([
      ['compared with a start without baton', 'p50'],
      ['JavaScript, ratio', `${ratioToNode}`],
      ['image, ms more', `${imageOverProgramMs}`],
    ]),
  ].join('\n');
}

export function startPanels({ rows }: StartResult): readonly Panel[] {
  const bars = rows.map(({ target, firstByteMs: { p50 } }) => ({
    label: LABELS[target],
    value: p50,
    text: `${p50.toFixed(1)} ms`,
    colour: target === 'node' || target === 'program' ? '#999999' : '#4477aa',
  }));
  return [{ title: 'from zero to the first byte, median', bars }];
}
