/** This build in turns with another one. */
import type { BenchCluster } from '../lib/cluster.ts';
import { median, round } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import { heldRate, medianRow, SEARCH_SECONDS } from './held.ts';
import { measureRate, type Stretch } from './measure.ts';
import { holds, type ColdRow } from './result.ts';

const WANTED = { heldRatio: 1.5, p99Ratio: 0.5 };
const BUILDS = ['now', 'before'] as const;

type Builds<T> = Readonly<Record<(typeof BUILDS)[number], T>>;
/** `held`: the sustained rate. */
type BuildRow = ColdRow & { readonly held: number };

export interface BuildComparison extends Builds<BuildRow> {
  readonly ok: boolean;
  readonly heldRatio: number;
  readonly p99Ratio: number;
}

/** @param most functions that are called at one rate */
export async function compareBuilds(
  clusters: Builds<BenchCluster>,
  { stretch, rounds, most }: { readonly stretch: Stretch; readonly rounds: number; readonly most: number },
  bench: Bench,
): Promise<BuildComparison> {
  const turns: Builds<BuildRow[]> = { now: [], before: [] };
  for (let n = 1; n <= rounds; n++)
    for (const build of BUILDS) {
      const row = await measureRate(clusters[build], stretch, bench);
      const held = await heldRate(
        (rate) => measureRate(clusters[build], { rate, functions: rate * SEARCH_SECONDS }, bench),
        most / SEARCH_SECONDS,
        turns[build].at(-1)?.held || undefined,
      );
      bench.say(`round ${n} of ${rounds}, ${build}: p99 of ${row.p99Ms} ms, sustains ${held} a second`);
      turns[build].push({ ...row, held });
    }
  const over = (rows: readonly BuildRow[]): BuildRow => ({
    ...medianRow(rows),
    held: median(rows.map(({ held }) => held)),
  });
  const [now, before] = [over(turns.now), over(turns.before)];
  const heldRatio = round(now.held / Math.max(1, before.held));
  const p99Ratio = round(now.p99Ms / before.p99Ms);
  const ok = holds([now]) && heldRatio >= WANTED.heldRatio && p99Ratio <= WANTED.p99Ratio;
  return { ok, now, before, heldRatio, p99Ratio };
}

export function buildsTable({ now, before }: BuildComparison): string {
  const line = (label: string, figure: keyof BuildRow, wanted = ''): string[] => [
    label,
    ...[now[figure], before[figure], round(now[figure] / before[figure])].map((n) => n.toLocaleString('en')),
    wanted,
  ];
  return table([
    ['with two data planes', 'now', 'before', 'ratio', 'target'],
    line('sustained rate, /s', 'held', `≥ ${WANTED.heldRatio}`),
    line(`p50, ms, at ${now.rate}/s`, 'p50Ms'),
    line('p99, ms', 'p99Ms', `≤ ${WANTED.p99Ratio}`),
    line('total CPU, µs per start', 'totalCpuUsPerStart'),
  ]);
}
