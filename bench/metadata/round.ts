/** One round: a cluster of its own; 64 callers and one caller through gRPC, then load inside the leader. */
import { ApiClient, type Replica } from '../../src/api/client/client.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { measureFdatasync, type FdatasyncFigures } from '../lib/fdatasync.ts';
import type { Distribution } from '../lib/figures.ts';
import { loadAverage } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { ReplicaProcesses } from '../replica/processes.ts';
import { measure, type Load, type Measured } from './measure.ts';
import { registrations, runLoad, type LoadFigures } from '../replica/registrations.ts';

export interface Options {
  /** Duration of each measurement, after its warm-up. */
  readonly seconds: number;
  /** Concurrent registrations inside the leader. */
  readonly inside: number;
  readonly profileDirectory: string | undefined;
}

export interface Round {
  readonly round: number;
  readonly loadAverage: number;
  readonly fdatasync: FdatasyncFigures;
  readonly one: Distribution;
  readonly grpc64: Measured;
  readonly leader: Measured;
}

const GRPC_CALLERS = 64;
/**
 * Warm-up in processes that have just started. It is not longer inside the leader, because the number of
 * names in a cluster is bounded.
 */
const GRPC_WARM_UP_SECONDS = 12;
const INSIDE_WARM_UP_SECONDS = 4;
const WARM_UP_AGAIN_SECONDS = 2;
const CALL_TIMEOUT_MS = 20_000;

export async function measureRound(round: number, options: Options, bench: Bench): Promise<Round> {
  const load = loadAverage();
  const quiet = { ...bench, say: () => undefined };
  const cluster = await BenchCluster.open(quiet, `round-${round}`, { dataPlanes: 1, workers: 0 });
  await cluster.stopEach('data-plane');
  const fdatasync = measureFdatasync(bench.directory, Math.min(2, options.seconds));
  const { perSecond, p50, p99 } = fdatasync;
  bench.say(`fdatasync ${perSecond}/s, p50 ${p50} ms, p99 ${p99} ms; load average ${load}`);
  // Profiled processes are started here: those of the cluster take no flags.
  const early = options.profileDirectory === undefined ? undefined : await takeOver(cluster, options, bench);
  const { one, grpc64 } = await throughGrpc(cluster, early, options.seconds, bench);
  const processes = early ?? (await takeOver(cluster, options, bench));
  const leader = await measure(insideLeader(processes, options), cluster, bench);
  await processes.close();
  await cluster.close();
  return { round, loadAverage: load, fdatasync, one, grpc64, leader };
}

async function takeOver(cluster: BenchCluster, options: Options, bench: Bench): Promise<ReplicaProcesses> {
  const processes = await ReplicaProcesses.takeOver(cluster, options.profileDirectory);
  bench.atEnd(() => processes.close());
  return processes;
}

function insideLeader(processes: ReplicaProcesses, { seconds, inside }: Options): Load {
  return {
    label: 'leader',
    callers: inside,
    seconds,
    warmUpSeconds: INSIDE_WARM_UP_SECONDS,
    pidOf: (id) => processes.pidOf(id),
    run: ({ id }, callers, stretch, series) => processes.load(id, callers, stretch, series),
  };
}

async function throughGrpc(
  cluster: BenchCluster,
  processes: ReplicaProcesses | undefined,
  seconds: number,
  bench: Bench,
): Promise<Pick<Round, 'one' | 'grpc64'>> {
  const callers = (label: string, count: number, warmUpSeconds: number): Load => ({
    label,
    callers: count,
    seconds,
    warmUpSeconds,
    pidOf: (id) => processes?.pidOf(id) ?? cluster.runningPid(id),
    run: (...args) => callLeader(cluster.config.tokens.api, ...args),
  });
  // Many callers first: one alone would run uncompiled code for the whole measurement.
  const grpc64 = await measure(callers('grpc64', GRPC_CALLERS, GRPC_WARM_UP_SECONDS), cluster, bench);
  const { latency } = await measure(callers('one', 1, WARM_UP_AGAIN_SECONDS), cluster, bench);
  return { one: latency, grpc64 };
}

/** All callers share one connection, as they do in any process that uses the client. */
async function callLeader(
  token: string | undefined,
  leader: Replica,
  callers: number,
  seconds: number,
  series: string,
): Promise<LoadFigures> {
  const client = new ApiClient({ servers: [leader.grpc], token, timeoutMs: CALL_TIMEOUT_MS });
  const register = (document: object): Promise<unknown> =>
    client.putFunction(document, { ifGeneration: undefined, trial: false });
  return runLoad(callers, seconds, register, registrations(series)).finally(() => client.close());
}
