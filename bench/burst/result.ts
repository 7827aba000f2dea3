/** The figures of the bursts, as a table and as a picture. */
import { cdfSvg, type CdfPanel } from '../lib/cdf.ts';
import { distribution, median, overRounds, round, type Distribution } from '../lib/figures.ts';
import { table } from '../lib/table.ts';
import type { Burst } from './bursts.ts';

const LABELS = { node: 'plain node', baton: 'baton' } as const;
const COLOURS = { node: '#999999', baton: '#4477aa' } as const;
const TARGETS = ['node', 'baton'] as const;
const WANTED = { lastToNode: 1.5, medianToLast: 0.6 } as const;
/** The large burst may take this much longer per start: 3.7 times as long for 200 as for 60. */
const GROWTH_PER_START = 1.11;

export interface Sizes {
  readonly small: number;
  readonly large: number;
}

interface BurstRow extends Pick<Burst, 'target' | 'size' | 'failedStarts'> {
  readonly firstByteMs: Distribution;
  /** Medians of the rounds. */
  readonly lastMs: number;
  readonly cpuPerStartMs: number;
  readonly failedRequests: number;
}

interface Check {
  readonly name: string;
  readonly value: number;
  readonly atMost: number;
}

export interface BurstResult {
  readonly ok: boolean;
  readonly checks: readonly Check[];
  readonly rows: readonly BurstRow[];
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function roundsOf(bursts: readonly Burst[], target: Burst['target'], size: number): readonly Burst[] {
  return bursts.filter((burst) => burst.target === target && burst.size === size);
}

function rowOf(bursts: readonly Burst[], target: Burst['target'], size: number): BurstRow {
  const rounds = roundsOf(bursts, target, size);
  const times = rounds.map(({ firstByteMs }) => distribution(firstByteMs));
  return {
    target,
    size,
    firstByteMs: overRounds(times),
    lastMs: median(times.map(({ max }) => max)),
    cpuPerStartMs: median(rounds.map(({ cpuMs }) => cpuMs / size)),
    failedStarts: sum(rounds.map(({ failedStarts }) => failedStarts)),
    failedRequests: sum(times.map(({ n }) => size - n)),
  };
}

export function resultOf(bursts: readonly Burst[], { small, large }: Sizes): BurstResult {
  const rows = [small, large].flatMap((size) => TARGETS.map((target) => rowOf(bursts, target, size)));
  const checksOf = (size: number): Check[] => {
    const { lastMs, firstByteMs } = rowOf(bursts, 'baton', size);
    const lastToNode = round(lastMs / rowOf(bursts, 'node', size).lastMs);
    const medianToLast = round(firstByteMs.p50 / lastMs);
    return [
      { name: `${size}: last ÷ plain node’s last`, value: lastToNode, atMost: WANTED.lastToNode },
      { name: `${size}: median ÷ last`, value: medianToLast, atMost: WANTED.medianToLast },
    ];
  };
  const checks = [
    ...checksOf(small),
    ...checksOf(large),
    {
      name: `last of ${large} ÷ last of ${small}`,
      value: round(rowOf(bursts, 'baton', large).lastMs / rowOf(bursts, 'baton', small).lastMs),
      atMost: round((GROWTH_PER_START * large) / small),
    },
    { name: 'failed or timed-out starts', value: sum(rows.map((row) => row.failedStarts)), atMost: 0 },
    { name: 'failed requests', value: sum(rows.map((row) => row.failedRequests)), atMost: 0 },
  ];
  return { ok: checks.every(({ value, atMost }) => value <= atMost), checks, rows };
}

export function burstTable({ rows, checks }: BurstResult): string {
  const lines = rows.map(({ target, size, firstByteMs, lastMs, cpuPerStartMs }) => [
    `${size} at once, ${LABELS[target]}`,
    ...[firstByteMs.p50, lastMs, cpuPerStartMs].map((ms) => ms.toFixed(0)),
  ]);
  return [
    table([['to the first byte, ms', 'median', 'last', 'CPU per start'], ...lines]),
    table([
      ['check', 'result', 'target'],
      ...checks.map(({ name, value, atMost }) => [name, `${value}`, `≤ ${atMost}`]),
    ]),
  ].join('\n');
}

export function burstSvg(bursts: readonly Burst[], { small, large }: Sizes, footnote: string): string {
  const panelOf = (size: number): CdfPanel => ({
    title: `${size} at once: share that has responded`,
    unit: ' ms',
    lines: TARGETS.map((target) => ({
      label: LABELS[target],
      colour: COLOURS[target],
      values: roundsOf(bursts, target, size).flatMap(({ firstByteMs }) => firstByteMs),
    })),
  });
  return cdfSvg('Bursts of cold starts in jails', [small, large].map(panelOf), footnote);
}
