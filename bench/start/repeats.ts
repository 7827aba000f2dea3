/**
 * The first start of a real application on a worker, and a repeated one. Each build has its own cluster, and
 * they take turns.
 */
import { SHORT_LIVED } from '../burst/bursts.ts';
import type { Panel } from '../lib/bars.ts';
import { median, round } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { packagedBy, type Release } from '../lib/releases.ts';
import { table } from '../lib/table.ts';
import { underPlainNode, writeApplication } from './application.ts';
import { stageTable, startRow, type StartRow } from './result.ts';
import { startByHand, Starter, type Sample } from './starts.ts';

const BASELINE = 'application, plain Node with its compile cache';
const STARTS = ['first', 'repeated'] as const;

export interface RepeatOptions {
  readonly releases: readonly Release[];
  readonly times: number;
  readonly warmUp: number;
  readonly restMs: number;
  readonly tls: boolean;
  /** Sandboxes that run on each worker meanwhile. */
  readonly idle: number;
}

export interface RepeatResult {
  /** The memory is the median of the process' anonymous pages, after its first response. */
  readonly rows: readonly (StartRow & { readonly memoryMiB: number | undefined })[];
  /** Of medians. Empty without `--before`. */
  readonly ratiosToBefore: readonly {
    readonly start: string;
    readonly time: number;
    readonly memory: number;
  }[];
}

type Measured = Sample & { readonly target: string; readonly memoryMiB?: number };

const targetOf = (start: string, release: Release['name']): string =>
  `application, ${start} start${release === 'now' ? '' : ', before'}`;

export async function measureRepeats(bench: Bench, options: RepeatOptions): Promise<RepeatResult> {
  const { times, warmUp, restMs } = options;
  const handler = writeApplication(bench.directory);
  const plain = await underPlainNode(handler);
  await startByHand(plain, 0);
  const builds = [];
  for (const release of options.releases) {
    const subject = { packaged: await packagedBy(release, handler) };
    const starter = await Starter.open(bench, `application-${release.name}`, [subject], {
      ...options,
      release,
    });
    builds.push({ release, subject, starter });
  }
  for (let i = 0; i < warmUp; i++)
    for (const { starter, subject } of builds) await starter.start(subject, restMs);
  const samples: Measured[] = [];
  for (let at = 0; at < times; at++) {
    if (at % 5 === 0) bench.say(`application: round ${at + 1} of ${times}`);
    samples.push({ target: BASELINE, ...(await startByHand(plain, restMs)) });
    for (const { release, subject, starter } of at % 2 === 0 ? builds : builds.toReversed()) {
      const name = await starter.register(subject, SHORT_LIVED);
      for (const start of STARTS)
        samples.push({
          target: targetOf(start, release.name),
          ...(await starter.startAndStop(name, restMs)),
        });
    }
  }
  for (const { starter } of builds) await starter.close();
  return resultOf(samples);
}

function resultOf(samples: readonly Measured[]): RepeatResult {
  const rows = [...new Set(samples.map(({ target }) => target))].map((target) => {
    const own = samples.filter((sample) => sample.target === target);
    const sizes = own.flatMap(({ memoryMiB }) => memoryMiB ?? []);
    return { ...startRow(target, own), memoryMiB: sizes.length > 0 ? median(sizes) : undefined };
  });
  const ratiosToBefore = STARTS.flatMap((start) => {
    const now = rows.find(({ target }) => target === targetOf(start, 'now'));
    const before = rows.find(({ target }) => target === targetOf(start, 'before'));
    if (now?.memoryMiB === undefined || before?.memoryMiB === undefined) return [];
    const time = round(now.firstByteMs.p50 / before.firstByteMs.p50);
    return { start, time, memory: round(now.memoryMiB / before.memoryMiB) };
  });
  return { rows, ratiosToBefore };
}

export function repeatTable({ rows, ratiosToBefore }: RepeatResult): string {
  const sizes = rows.flatMap(({ target, memoryMiB }) =>
    memoryMiB === undefined ? [] : [[target, memoryMiB.toFixed(1)]],
  );
  const ratios = ratiosToBefore.map(({ start, time, memory }) => [`${start} start`, `${time}`, `${memory}`]);
  return [
    stageTable(rows, ({ target }) => target),
    table([['memory', 'MiB'], ...sizes]),
    ...(ratios.length > 0 ? [table([['÷ before', 'time', 'memory'], ...ratios])] : []),
  ].join('\n');
}

export function repeatPanels({ rows }: RepeatResult): readonly Panel[] {
  const bars = rows.map(({ target, firstByteMs: { p50 } }) => ({
    label: target.replace('application, ', ''),
    value: p50,
    text: `${p50.toFixed(1)} ms`,
    colour: target === BASELINE ? '#999999' : '#4477aa',
  }));
  return [{ title: 'Hono with zod, median', bars }];
}
