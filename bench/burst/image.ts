/**
 * A small image in jails, beside `crun run` of the same files; then the highest rate of starts that lasts.
 */
import { distribution, round, type Distribution } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { table } from '../lib/table.ts';
import { imageIn } from '../start/subjects.ts';
import { crunBurst } from './baselines.ts';
import { Bursts } from './bursts.ts';
import type { PartOptions, PartResult } from './part.ts';
import { Rounds } from './rounds.ts';

const STREAM = { seconds: 8, p99Ms: 1_000, step: 10 } as const;
/**
 * A burst does not run the autoscaler's stops, so a first stream needs a fifth more CPU for each start than a
 * later one.
 */
const WARM_UP = { perSecond: 30, seconds: 20 } as const;
/** The search begins at this share of a burst's rate, because a burst has no stops. */
const FIRST_SHARE = 0.8;

interface StreamRow {
  readonly perSecond: number;
  readonly firstByteMs: Distribution;
  readonly failedRequests: number;
  readonly isHeld: boolean;
}

/** Raises the rate until it is not held, or lowers it until it is. */
export async function streams(bench: Bench, baton: Bursts, first: number): Promise<readonly StreamRow[]> {
  const { seconds, p99Ms, step } = STREAM;
  await baton.stream(WARM_UP.perSecond, WARM_UP.seconds);
  const rows: StreamRow[] = [];
  let perSecond = Math.max(1, Math.floor(first / step)) * step;
  while (perSecond > 0 && new Set(rows.map(({ isHeld }) => isHeld)).size < 2) {
    bench.say(`${perSecond} starts a second`);
    const { waitedMs } = await baton.stream(perSecond, seconds);
    const firstByteMs = distribution(waitedMs.filter(Number.isFinite));
    const failedRequests = waitedMs.length - firstByteMs.n;
    const isHeld = failedRequests === 0 && firstByteMs.p99 < p99Ms;
    rows.push({ perSecond, firstByteMs, failedRequests, isHeld });
    perSecond += isHeld ? step : -step;
  }
  return rows.toSorted((a, b) => a.perSecond - b.perSecond);
}

export function heldRate(rows: readonly StreamRow[]): number {
  return rows.findLast(({ isHeld }) => isHeld)?.perSecond ?? 0;
}

export async function measureImages(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { small, large } = options;
  demandPrograms('busybox', 'skopeo', 'umoci');
  const image = await imageIn(bench.directory);
  const baton = await Bursts.open(bench, 'images', image.packaged, options.tls);
  const [, earlier] = options.releases;
  const before = earlier && (await Bursts.open(bench, 'images', image.packaged, options.tls, earlier));
  const builds = before === undefined ? [baton] : [baton, before];
  bench.say('images: warming up');
  for (const build of builds) await build.burst(large);
  const rounds = await Rounds.measure(bench, options, builds, (size) =>
    crunBurst(bench.directory, image, size),
  );
  await before?.close();
  const { cpuPerStartMs, lastMs } = rounds.row('baton', large);
  const rates = await streams(bench, baton, (FIRST_SHARE * large * 1_000) / lastMs);
  await baton.close();
  const checks = [
    {
      name: `${large}: CPU per start ÷ crun’s`,
      value: round(cpuPerStartMs / rounds.row('crun', large).cpuPerStartMs),
    },
    {
      name: `CPU per start of ${large} ÷ of ${small}`,
      value: round(cpuPerStartMs / rounds.row('baton', small).cpuPerStartMs),
    },
    {
      name: `starts a second, held for ${STREAM.seconds} s`,
      value: heldRate(rates),
    },
  ];
  const lines = rates.map(({ perSecond, firstByteMs: { p50, p99 }, failedRequests }) =>
    [perSecond, p50, p99, failedRequests].map((value) => value.toFixed(0)),
  );
  return {
    rows: [...rounds.rows, ...rates],
    checks: [...checks, ...rounds.ratiosToBefore, ...rounds.failures],
    table: `${rounds.table}\n${table([['starts and stops a second', 'p50, ms', 'p99, ms', 'failed'], ...lines])}`,
    svg: rounds.svg('Bursts of a small image in jails', options),
  };
}
