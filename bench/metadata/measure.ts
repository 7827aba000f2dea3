/**
 * One load on three replicas: warmed up, timed, with the CPU of every process; repeated if the leader
 * changed.
 */
import type { Replica } from '../../src/api/client/client.ts';
import { explain, isBatonError } from '../../src/lib/errors.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import { CpuMeter } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import type { LoadFigures } from '../replica/registrations.ts';

export interface CpuPerOp {
  readonly leader: number;
  readonly follower1: number;
  readonly follower2: number;
  readonly nats: number;
  /** The callers' own process; undefined if they run inside the leader. */
  readonly client: number;
}

export interface Measured extends LoadFigures {
  readonly cpuUsPerOpBy: CpuPerOp;
  /** Attempts that were discarded because the leader changed, as may happen on a busy machine. */
  readonly repeats: number;
}

export interface Load {
  readonly label: string;
  readonly callers: number;
  readonly seconds: number;
  /** Warm-up: on slow cores Node keeps compiling for as long as a measurement takes. */
  readonly warmUpSeconds: number;
  readonly pidOf: (replica: string) => number;
  /**
   * `series` distinguishes the names of one measurement from another's. A repeated attempt uses the same
   * names again: a cluster cannot hold the functions of four attempts.
   */
  readonly run: (leader: Replica, callers: number, seconds: number, series: string) => Promise<LoadFigures>;
}

const ATTEMPTS = 4;

/** @throws BatonError when no attempt succeeded */
export async function measure(load: Load, cluster: BenchCluster, bench: Bench): Promise<Measured> {
  for (let attempt = 1; ; attempt++) {
    try {
      return { ...(await measureOnce(load, cluster, bench)), repeats: attempt - 1 };
    } catch (error) {
      if (!isBatonError(error) || attempt === ATTEMPTS || bench.isEnding()) throw error;
      bench.say(`${load.label}: measured again (${explain(error)})`);
    }
  }
}

async function measureOnce(
  { label, callers, seconds, warmUpSeconds, pidOf, run }: Load,
  cluster: BenchCluster,
  bench: Bench,
): Promise<Omit<Measured, 'repeats'>> {
  const leader = await cluster.untilStable();
  // Begins with few callers: with all at once, a cold process on a busy machine stalls for longer than an
  // election timeout.
  const few = Math.ceil(callers / 16);
  await run(leader, few, warmUpSeconds / 2, `${label}-warm`);
  await run(leader, callers, warmUpSeconds / 2, `${label}-warm`);
  const [follower1 = '', follower2 = ''] = cluster.ids('replica').filter((id) => id !== leader.id);
  const meter = new CpuMeter({
    leader: pidOf(leader.id),
    follower1: pidOf(follower1),
    follower2: pidOf(follower2),
    nats: cluster.runningPid(cluster.ids('nats')[0] ?? ''),
    client: process.pid,
  });
  const figures = await run(leader, callers, seconds, label);
  const { perSecond, latency } = figures;
  const cpuUsPerOpBy = meter.perOperation(latency.n);
  const cpu = Object.entries(cpuUsPerOpBy).map(([name, us]) => `${name} ${us}`);
  bench.say(
    `${label.padEnd(7)} ${perSecond}/s, p50 ${latency.p50} ms, p99 ${latency.p99} ms; µs of CPU each: ${cpu.join(', ')}`,
  );
  return { ...figures, cpuUsPerOpBy };
}
