/**
 * `bench -- burst --only clones`: each application with and without `clone`, and the highest steady rate of
 * clones of the first.
 */
import { cdfSvg } from '../../lib/cdf.ts';
import { BenchCluster, JAILS } from '../../lib/cluster.ts';
import { distribution, round } from '../../lib/figures.ts';
import type { Bench } from '../../lib/program.ts';
import { table } from '../../lib/table.ts';
import type { CpuSplit } from '../cpu-split.ts';
import type { Check, PartOptions, PartResult } from '../part.ts';
import { APPLICATION_NAMES, packageApplication, type ApplicationName } from './applications.ts';
import { CloneBench, type CloneBurst, type SteadyRate } from './measure.ts';

/** A rate counts as held below this p99. */
const HELD_P99_MS = 1_000;
/**
 * The turns of a rate that is not held keep their sandboxes while they wait for more. On a full worker they
 * would wait for each other.
 */
const KEYS = { worker: { capacity: { sandboxes: 2_000 } } };
const KINDS = ['booted', 'cloned'] as const;
const COLOURS = { booted: '#999999', cloned: '#4477aa' } as const;
const CPU_PARTS = ['machine', 'sandboxes', 'worker', 'replicas', 'data plane', 'kernel and others'];
const CPU_TITLES = CPU_PARTS.map((part, i) => (i === 0 ? `CPU a start: ${part}` : part));

interface Comparison extends Readonly<Record<(typeof KINDS)[number], CloneBurst>> {
  readonly application: ApplicationName;
  readonly warm: Readonly<Record<(typeof KINDS)[number], number>>;
}

const isHeld = ({ firstByteMs, failedRequests }: SteadyRate): boolean =>
  firstByteMs.p99 < HELD_P99_MS && failedRequests === 0;

export async function measureClones(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { large: callers, rates, apps: directory = bench.directory, footnote } = options;
  const cluster = await BenchCluster.open(bench, 'clones', { ...JAILS, keys: KEYS, tls: options.tls });
  const comparisons: Comparison[] = [];
  let steady: readonly SteadyRate[] | undefined;
  for (const application of APPLICATION_NAMES) {
    bench.say(`measuring ${application}`);
    const packaged = await packageApplication(directory, application);
    await cluster.upload(packaged);
    const subject = new CloneBench(cluster, packaged);
    const warm = await subject.warm();
    bench.say(`warm: ${Math.round(warm.booted)} requests a second booted, ${Math.round(warm.cloned)} cloned`);
    steady ??= await subject.steady(rates, isHeld);
    const cloned = await subject.burst(true, callers);
    bench.say(
      `${cloned.starts} clones in ${Math.round(Math.max(...cloned.firstByteMs))} ms; booting as many`,
    );
    comparisons.push({ application, warm, cloned, booted: await subject.burst(false, callers) });
  }
  await cluster.close();
  return reportOf(comparisons, steady ?? [], footnote);
}

function checksOf({ application, booted, cloned, warm }: Comparison): readonly Check[] {
  const time = Math.max(...cloned.firstByteMs) / Math.max(...booted.firstByteMs);
  return [
    { name: `${application}: last ÷ booted`, value: Number(time.toFixed(3)) },
    {
      name: `${application}: memory ÷ booted`,
      value: round(cloned.addedMiB / booted.addedMiB),
    },
    {
      name: `${application}: throughput ÷ booted`,
      value: round(warm.cloned / warm.booted),
    },
    {
      name: `${application}: failed requests`,
      value: booted.failedRequests + cloned.failedRequests,
      atMost: 0,
    },
  ];
}

const cpuCells = (split: CpuSplit): string[] => CPU_PARTS.map((part) => (split[part] ?? 0).toFixed(1));

function reportOf(
  comparisons: readonly Comparison[],
  steady: readonly SteadyRate[],
  footnote: string,
): PartResult {
  const rows = comparisons.flatMap(({ application, warm, ...bursts }) =>
    KINDS.map((kind) => ({
      application,
      kind,
      ...bursts[kind],
      firstByteMs: distribution(bursts[kind].firstByteMs),
      requestsPerSecond: Math.round(warm[kind]),
    })),
  );
  const highest = Math.max(0, ...steady.filter(isHeld).map(({ startsPerSecond }) => startsPerSecond));
  const checks: readonly Check[] = [
    ...comparisons.flatMap(checksOf),
    { name: 'steady starts a second', value: highest },
  ];
  const text = [
    table([
      ['burst; ms', 'starts', 'median', 'last', 'MiB each', 'warm a second', ...CPU_TITLES],
      ...rows.map(
        ({ application, kind, starts, firstByteMs, addedMiB, requestsPerSecond, cpuPerStartMs }) => [
          `${application}, ${kind}`,
          ...[starts, firstByteMs.p50, firstByteMs.max].map((value) => value.toFixed(0)),
          addedMiB.toFixed(1),
          String(requestsPerSecond),
          ...cpuCells(cpuPerStartMs),
        ],
      ),
    ]),
    table([
      ['offered a second; ms', 'starts a second', 'median', 'p99', 'failed', ...CPU_TITLES],
      ...steady.map(({ offered, startsPerSecond, firstByteMs, failedRequests, cpuPerStartMs }) => [
        ...[offered, startsPerSecond, firstByteMs.p50, firstByteMs.p99, failedRequests].map((value) =>
          value.toFixed(0),
        ),
        ...cpuCells(cpuPerStartMs),
      ]),
    ]),
  ].join('\n');
  const panels = comparisons.map((one) => ({
    title: `${one.application}: share of the callers with a sandbox`,
    unit: ' ms',
    lines: KINDS.map((kind) => ({ label: kind, colour: COLOURS[kind], values: one[kind].firstByteMs })),
  }));
  const svg = cdfSvg('A burst at one function with concurrency 1', panels, footnote);
  return { rows: [...rows, ...steady], checks, table: text, svg };
}
