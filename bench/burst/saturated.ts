/**
 * The lasting rate and the CPU of starts on a saturated worker: of JavaScript functions with distinct code,
 * and of images on a full worker.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { barsSvg } from '../lib/bars.ts';
import { median, round } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { variantsBy, type Release } from '../lib/releases.ts';
import { table } from '../lib/table.ts';
import { writeApplication } from '../start/application.ts';
import { imageIn, writeHandler } from '../start/subjects.ts';
import { sum } from './cpu-split.ts';
import { Cycle, type Saturation } from './cycle.ts';
import type { Check, PartOptions, PartResult } from './part.ts';

const FULL_WORKER = 500;

interface Row extends Saturation {
  readonly subject: string;
  readonly build: Release['name'];
  /** Both builds were loaded at the same time, so a change of the machine's speed affected both. */
  readonly isTogether: boolean;
}

/** The cycle has `small` functions. */
export async function measureSteady(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { releases, tls, small, seconds, idle = 0 } = options;
  const paths = { handler: writeHandler(bench.directory), application: writeApplication(bench.directory) };
  const rows: Row[] = [];
  for (const [subject, path] of Object.entries(paths)) {
    const builds = [];
    for (const release of releases) {
      const code = await variantsBy(release, path, small);
      const cycle = await Cycle.open(bench, `steady-${subject}`, { release, tls, idle, code });
      const measure = async (isTogether: boolean): Promise<Row> => ({
        subject,
        build: release.name,
        isTogether,
        ...(await cycle.saturate(seconds)),
      });
      builds.push({ cycle, measure });
    }
    const [now, before] = builds;
    if (before !== undefined) rows.push(...(await Promise.all(builds.map(({ measure }) => measure(true)))));
    await before?.cycle.close();
    if (now !== undefined) rows.push(await now.measure(false));
    await now?.cycle.close();
  }
  return resultOf('JavaScript functions with distinct code', rows, options);
}

/**
 * The cycle has twice `large` functions. Only one cluster runs at a time, because the jails of one would slow
 * the stops of the other.
 */
export async function measureFull(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { releases, tls, large, rounds, seconds, idle = FULL_WORKER } = options;
  demandPrograms('busybox', 'skopeo', 'umoci');
  const { packaged } = await imageIn(mkdtempSync(join(bench.directory, 'full-')));
  const code = Array.from({ length: 2 * large }, () => packaged);
  const rows: Row[] = [];
  for (let at = 0; at < rounds; at++)
    for (const release of at % 2 === 0 ? releases : releases.toReversed()) {
      const cycle = await Cycle.open(bench, `full-${at}`, { release, tls, idle, code });
      rows.push({
        subject: 'image',
        build: release.name,
        isTogether: false,
        ...(await cycle.saturate(seconds)),
      });
      await cycle.close();
    }
  return resultOf(`Images beside ${idle} idle sandboxes`, rows, options);
}

function ratiosOf(rows: readonly Row[]): readonly Check[] {
  const before = rows.filter(({ build }) => build === 'before');
  const [first] = before;
  if (first === undefined) return [];
  const now = rows.filter(({ build, isTogether }) => build === 'now' && isTogether === first.isTogether);
  const ratio = (key: 'perSecond' | 'cpuPerStartMs'): number =>
    round(median(now.map((row) => row[key])) / median(before.map((row) => row[key])));
  return [
    { name: `${first.subject}: rate ÷ before`, value: ratio('perSecond') },
    { name: `${first.subject}: CPU per start ÷ before`, value: ratio('cpuPerStartMs') },
  ];
}

function resultOf(title: string, rows: readonly Row[], { footnote }: PartOptions): PartResult {
  const labelOf = ({ subject, build, isTogether }: Row): string =>
    `${subject}, ${build}, ${isTogether ? 'together' : 'alone'}`;
  const subjects = [...new Set(rows.map(({ subject }) => subject))];
  const checks: Check[] = [
    ...subjects.flatMap((subject) => ratiosOf(rows.filter((row) => row.subject === subject))),
    { name: 'failed requests', value: sum(rows.map((row) => row.failedRequests)), atMost: 0 },
    {
      name: 'requests that found a sandbox; if any, raise --small or --large',
      value: sum(rows.map((row) => row.warmRequests)),
      atMost: 0,
    },
  ];
  const lines = rows.map((row) => [
    labelOf(row),
    ...[row.perSecond, row.cpuPerStartMs, row.firstByteMs.p50, row.firstByteMs.p99].map((value) =>
      value.toFixed(1),
    ),
  ]);
  const bars = rows.map((row) => ({
    label: labelOf(row),
    value: row.perSecond,
    text: row.perSecond.toFixed(1),
    colour: row.build === 'now' ? '#4477aa' : '#999999',
  }));
  return {
    rows,
    checks,
    table: table([[title, 'starts a second', 'CPU, ms', 'p50, ms', 'p99, ms'], ...lines]),
    svg: barsSvg(title, [{ title: 'starts and stops a second', bars }], footnote),
  };
}
