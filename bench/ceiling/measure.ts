/** Placements at one rate, and the search for the highest rate that is sustained. */
import { BatonError } from '../../src/lib/errors.ts';
import { prng } from '../../src/lib/prng.ts';
import { distribution, round, type Distribution } from '../lib/figures.ts';
import { CpuMeter } from '../lib/machine.ts';
import { poissonArrivals, runOpenLoop } from '../../cluster/testbed/load.ts';
import type { CeilingCluster } from './cluster.ts';

/** A rate counts as sustained up to this p99. */
export const SUSTAINED_P99_MS = 50;
const STEP = 1.4;
/** The rate is known to this factor. */
const PRECISION = 1.1;
const STOP_TIMEOUT_MS = 120_000;

export interface CeilingRow {
  /** Demands due in a second, each for a function at zero. */
  readonly rate: number;
  /** Endpoints received in a second. */
  readonly achieved: number;
  readonly sustained: boolean;
  /** From the time when a demand is due to its endpoint. */
  readonly latencyMs: Distribution;
  /** How late the driver sent: the latencies include it. */
  readonly sentLateP99Ms: number;
  readonly leaderCpuUsPerStart: number;
  /** After the measurement: scaling each function to zero, with the wait before it. */
  readonly leaderCpuUsPerStop: number;
  /** Percent of a core. The bus and the driver share one. */
  readonly busyPct: Readonly<Record<keyof CeilingCluster['pids'], number>>;
}

/** Resolves when all functions are at zero again. */
export async function measureRate(
  cluster: CeilingCluster,
  rate: number,
  seconds: number,
): Promise<CeilingRow> {
  const { dataPlanes, workers, pids } = cluster;
  const starts = Math.floor(rate * seconds);
  const arrivals = poissonArrivals(prng(`ceiling ${rate}`), rate, starts);
  const starting = new CpuMeter(pids);
  const load = await runOpenLoop(arrivals, (n, onEnd) => {
    const dataPlane = dataPlanes[n % dataPlanes.length];
    const revision = dataPlane?.revisions[n];
    if (revision === undefined) onEnd('no such function');
    else dataPlane?.demand(revision, () => onEnd(''));
  });
  const cpuUs = starting.perOperation(starts);
  const stopping = new CpuMeter(pids);
  await cluster.testbed.until('all functions at zero', STOP_TIMEOUT_MS, () => workers.sandboxes === 0);
  if (dataPlanes.some(({ term }) => term !== cluster.term))
    throw new BatonError('unavailable', `the leader was replaced at ${rate} placements a second`);
  const achieved = Math.round((load.latenciesMs.length / load.tookMs) * 1_000);
  const latencyMs = distribution(load.latenciesMs);
  const busy = (us: number): number => Math.round((us * achieved) / 10_000);
  return {
    rate,
    achieved,
    sustained: achieved >= 0.95 * rate && latencyMs.p99 <= SUSTAINED_P99_MS,
    latencyMs,
    sentLateP99Ms: round(distribution(load.lateMs).p99),
    leaderCpuUsPerStart: cpuUs.leader,
    leaderCpuUsPerStop: stopping.perOperation(starts).leader,
    busyPct: { leader: busy(cpuUs.leader), bus: busy(cpuUs.bus), driver: busy(cpuUs.driver) },
  };
}

/**
 * Goes up in steps and then halfway back. A rate that fails is measured once more: one pause of the machine
 * must not decide.
 */
export async function searchRates(
  measure: (rate: number) => Promise<CeilingRow>,
  from: number,
  most: number,
): Promise<CeilingRow[]> {
  const rows: CeilingRow[] = [];
  let [low, high] = [0, Number.POSITIVE_INFINITY];
  for (let rate = from; high / low > PRECISION && low < most && rate >= from / 8;) {
    const first = await measure(rate);
    const row = first.sustained ? first : await measure(rate);
    rows.push(row);
    if (row.sustained) low = rate;
    else high = rate;
    const next = low === 0 ? high / 2 : Math.min(low * STEP, Math.sqrt(low * high));
    rate = Math.min(most, Math.round(next));
    if (rate === low || rate === high) break;
  }
  return rows.sort((a, b) => a.rate - b.rate);
}

export interface Ceiling {
  /** The highest sustained rate; 0: none was. */
  readonly rate: number;
  /** At that rate. */
  readonly leaderCpuUsPerStart: number;
  /** Whose core was busier at the next rate. `none`: every rate was sustained. */
  readonly limit: 'leader' | 'driver-and-bus' | 'none';
}

/** @param rows by rising rate */
export function ceilingOf(rows: readonly CeilingRow[]): Ceiling {
  const { rate = 0, leaderCpuUsPerStart = 0 } = rows.findLast(({ sustained }) => sustained) ?? {};
  const busy = rows.find((row) => row.rate > rate)?.busyPct;
  const isLeader = busy !== undefined && busy.leader >= busy.bus + busy.driver;
  const limit = busy === undefined ? 'none' : isLeader ? 'leader' : 'driver-and-bus';
  return { rate, leaderCpuUsPerStart, limit };
}
