/** Turns the samples into rows, a table and a picture. */
import type { Panel } from '../lib/bars.ts';
import { distribution, median, type Distribution } from '../lib/figures.ts';
import { table } from '../lib/table.ts';
import type { Release } from '../lib/releases.ts';
import type { Deployment } from './deployer.ts';
import type { ProjectName } from './projects.ts';
import type { Starts } from './starts.ts';

export const TASKS = ['first', 'one-line', 'no-change'] as const;
export type Task = (typeof TASKS)[number];

export interface Samples {
  readonly deployments: (Deployment & { readonly release: Release['name']; readonly task: Task })[];
  readonly starts: Starts[];
}

export interface Row {
  readonly project: ProjectName;
  readonly task: Task | 'start-with-code' | 'start-without-code';
  /** A deployment's time is without the project's own build and boot. */
  readonly ms: Distribution;
  /** The same for the other release. For a start: the boot by hand, or `tar -xzf`. */
  readonly referenceMs: Distribution | undefined;
  /** Of a deployment: the whole command, and the maxima of all rounds. */
  readonly totalMs?: Distribution;
  readonly artifactBytes?: number;
  readonly sentBytes?: number;
  readonly memoryMiB?: number;
  readonly clusterMemoryMiB?: number;
  /** The growth of a disk, as a share of its growth at the first deployment. */
  readonly replicaShare?: number;
  readonly workerShare?: number;
}

export function rowsOf(project: ProjectName, samples: Samples): readonly Row[] {
  return [
    ...TASKS.map((task) => deploymentRow(project, task, samples)),
    ...startRows(project, samples.starts),
  ];
}

function deploymentRow(project: ProjectName, task: Task, { deployments, starts }: Samples): Row {
  const of = (release: Release['name'], wanted: Task = task): readonly Deployment[] =>
    deployments.filter((one) => one.release === release && one.task === wanted);
  // An unchanged revision has no trial start.
  const bootMs = task === 'no-change' ? 0 : median(starts.map((one) => one.bootMs));
  const ownTime = (all: readonly Deployment[]): Distribution =>
    distribution(all.map((one) => one.ms - one.buildMs - bootMs));
  const most = (key: keyof Deployment, wanted: Task = task): number =>
    Math.max(...of('now', wanted).map((one) => one[key]));
  const ms = ownTime(of('now'));
  const referenceMs = of('before').length === 0 ? undefined : ownTime(of('before'));
  const sentBytes = most('sentBytes');
  const replicaShare = most('replicaBytes') / most('replicaBytes', 'first');
  const workerShare = most('workerBytes') / most('workerBytes', 'first');
  return {
    project,
    task,
    ms,
    referenceMs,
    totalMs: distribution(of('now').map((one) => one.ms)),
    artifactBytes: most('artifactBytes'),
    sentBytes,
    memoryMiB: Math.round(most('memoryMiB')),
    clusterMemoryMiB: Math.round(most('clusterMemoryMiB')),
    replicaShare,
    workerShare,
  };
}

function startRows(project: ProjectName, starts: readonly Starts[]): readonly Row[] {
  if (starts.length === 0) return [];
  const of = (key: keyof Starts): Distribution => distribution(starts.map((one) => one[key]));
  const row = (task: Row['task'], ms: Distribution, referenceMs: Distribution): Row => ({
    project,
    task,
    ms,
    referenceMs,
  });
  return [
    row('start-with-code', of('withCodeMs'), of('bootMs')),
    row('start-without-code', of('withoutCodeMs'), of('tarMs')),
  ];
}

function referenceOf({ task }: Row): string {
  return task === 'start-with-code' ? 'boot' : task === 'start-without-code' ? 'tar -xzf' : 'before';
}

export function tableOf(rows: readonly Row[]): string {
  const cell = (value: number | undefined, unit = 1, digits = 0): string =>
    value === undefined ? '' : (value / unit).toFixed(digits);
  return table([
    [
      '',
      'p50 ms',
      'reference',
      'whole command',
      'sent KiB',
      'replica %',
      'worker %',
      'CLI MiB',
      'cluster MiB',
    ],
    ...rows.map((row) => [
      `${row.project}, ${row.task}`,
      cell(row.ms.p50),
      row.referenceMs === undefined ? '' : `${referenceOf(row)} ${cell(row.referenceMs.p50)}`,
      cell(row.totalMs?.p50),
      cell(row.sentBytes, 1_024),
      cell(row.replicaShare, 0.01, 1),
      cell(row.workerShare, 0.01, 1),
      cell(row.memoryMiB),
      cell(row.clusterMemoryMiB),
    ]),
  ]);
}

export function panelsOf(rows: readonly Row[]): readonly Panel[] {
  const bar = (label: string, { p50 }: Distribution, colour: string): Panel['bars'][number] => ({
    label,
    value: p50,
    text: `${(p50 / 1_000).toFixed(2)} s`,
    colour,
  });
  return [...new Set(rows.map(({ project }) => project))].map((title) => ({
    title,
    bars: rows
      .filter(({ project }) => project === title)
      .flatMap((row) => [
        bar(row.task, row.ms, '#0077bb'),
        ...(row.referenceMs === undefined ? [] : [bar(referenceOf(row), row.referenceMs, '#bbbbbb')]),
      ]),
  }));
}
