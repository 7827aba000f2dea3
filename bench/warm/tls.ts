/**
 * The cost of TLS between a data plane and a worker. Two clusters with jails, one with TLS and one without,
 * take turns at each load. Callers use plain HTTP in both.
 */
import { join } from 'node:path';
import { median } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { table } from '../lib/table.ts';
import type { AccessOptions } from './access.ts';
import { Site, STARTS_PER_SECOND, subjectsIn, type Turn } from './tls-site.ts';

interface Comparison {
  readonly name: string;
  readonly run: (site: Site, seconds: number) => Promise<Turn>;
}

/**
 * In a shorter turn, a single pause of 20 ms delays more than one request in a hundred, and decides the p99.
 */
const P99_SECONDS = 8;

const COMPARISONS: readonly Comparison[] = [
  {
    name: 'CPU of data plane and worker, µs a request',
    run: (site, seconds) => site.cpu(seconds),
  },
  {
    name: 'server without keep-alive, requests a second',
    run: (site, seconds) => site.closingRate(seconds),
  },
  {
    name: `warm p99 beside ${STARTS_PER_SECOND} starts a second, ms`,
    run: (site, seconds) => site.besideStarts(Math.max(seconds, P99_SECONDS)),
  },
  {
    name: 'warm p99 beside a stalled 1 GiB download, ms',
    run: (site, seconds) => site.besideStalledDownload(Math.max(seconds, P99_SECONDS)),
  },
];

export interface TlsRow {
  readonly name: string;
  /** Medians over the rounds. */
  readonly withoutTls: number;
  readonly withTls: number;
  /** The median of the rounds' ratios. */
  readonly ratio: number;
  readonly failed: number;
}

export async function measureTls(
  bench: Bench,
  { rounds, seconds, warmUp }: Pick<AccessOptions, 'rounds' | 'seconds' | 'warmUp'>,
): Promise<TlsRow[]> {
  demandPrograms('busybox', 'skopeo', 'umoci');
  const subjects = await subjectsIn(join(bench.directory, 'tls-subjects'));
  const plain = await Site.open(bench, false, subjects);
  const secure = await Site.open(bench, true, subjects);
  if (warmUp > 0) bench.say(`tls: warming up for ${warmUp} s each`);
  for (const site of warmUp > 0 ? [plain, secure] : []) {
    await site.closingRate(Math.ceil(warmUp / 2));
    await site.cpu(Math.ceil(warmUp / 2));
  }
  const rows: TlsRow[] = [];
  for (const { name, run } of COMPARISONS) {
    bench.say(`tls: ${name}`);
    const pairs: (readonly [Turn, Turn])[] = [];
    while (pairs.length < rounds) pairs.push([await run(plain, seconds), await run(secure, seconds)]);
    rows.push({
      name,
      withoutTls: median(pairs.map(([without]) => without.value)),
      withTls: median(pairs.map(([, withTls]) => withTls.value)),
      ratio: median(pairs.map(([without, withTls]) => withTls.value / without.value)),
      failed: pairs.flat().reduce((sum, { failed }) => sum + failed, 0),
    });
  }
  await Promise.all([plain.close(), secure.close()]);
  return rows;
}

export function tlsTable(rows: readonly TlsRow[]): string {
  return table([
    ['TLS between data plane and worker', 'without', 'with', 'ratio', 'failed'],
    ...rows.map(({ name, withoutTls, withTls, ratio, failed }) => [
      name,
      withoutTls.toFixed(1),
      withTls.toFixed(1),
      ratio.toFixed(2),
      `${failed}`,
    ]),
  ]);
}
