/** Two clusters at the same time with the same idle functions, which have the key `async` in one of them. */
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { openColdCluster, registerCold } from '../cold/cluster.ts';
import { CpuMeter } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { rowOf, type Row } from './row.ts';

const ASYNC = { attempts: 8, backoff: '2s', concurrency: 4, keepResults: '1h' } as const;

export async function measureIdle(bench: Bench, functions: number, seconds: number): Promise<Row[]> {
  const names = Array.from({ length: functions }, (_, i) => `idle-${i + 1}`);
  const [plain, set] = [await openColdCluster(bench, 'plain', 1), await openColdCluster(bench, 'set', 1)];
  bench.say(`idle: registering ${functions} functions in each of two clusters`);
  await Promise.all([registerCold(plain, names), registerCold(set, names, { async: ASYNC })]);
  bench.say(`idle: waiting for ${4 * seconds} s`);
  // The processes first collect the garbage of the registrations.
  await sleep(systemClock, 2_000 * seconds);
  const meters = [new CpuMeter(plain.pids()), new CpuMeter(set.pids())];
  await sleep(systemClock, 2_000 * seconds);
  const [withoutMs = {}, withMs = {}] = meters.map((meter) => meter.total());
  const percent = (usedMs: Readonly<Record<string, number>>): number =>
    Object.values(usedMs).reduce((sum, ms) => sum + ms, 0) / (20 * seconds);
  return [
    rowOf({
      name: `CPU of ${functions} idle functions with async`,
      unit: '% of a core',
      value: percent(withMs),
      against: 'without async',
      baseline: percent(withoutMs),
      details: { withMs, withoutMs },
    }),
  ];
}
