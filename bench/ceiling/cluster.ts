/** Three real replicas and NATS, with the driver in place of workers and data planes. The leader has a core to itself. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stop } from '../../cluster/local/local-cluster.ts';
import { natsBus } from '../../src/adapters/nats/nats-bus.ts';
import { systemClock } from '../../src/adapters/system/clock.ts';
import { systemLogger } from '../../src/adapters/system/logger.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import type { NatsClient } from '../../src/config/common.ts';
import { loadDataPlaneFile } from '../../src/config/data-plane.ts';
import { fleetIds, loadWorkerFile } from '../../src/config/worker.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { Bus } from '../../src/ports/bus.ts';
import { subjects } from '../../src/wire/subjects.ts';
import { concurrently } from '../lib/concurrently.ts';
import type { Bench } from '../lib/program.ts';
import { ReplicaSet } from '../lib/replica-set.ts';
import { until } from '../lib/until.ts';
import { ARTIFACT, ARTIFACT_DIGEST } from '../replica/registrations.ts';
import { DrivenDataPlane } from './data-plane.ts';
import { DrivenWorkers } from './workers.ts';

export const WORKERS = 100;
export const DATA_PLANES = 3;
const IN_FLIGHT = 64;
const TIMEOUT_MS = 30_000;

export interface CeilingCluster {
  readonly workers: DrivenWorkers;
  readonly dataPlanes: readonly DrivenDataPlane[];
  readonly pids: Readonly<Record<'leader' | 'bus' | 'driver', number>>;
  /** Of the leader that was pinned. */
  readonly term: number;
}

/** @param keepMs how long an idle sandbox stays */
export async function openCluster(bench: Bench, functions: number, keepMs: number): Promise<CeilingCluster> {
  const [leaderCore, otherCore] = twoCores();
  const replicas = await ReplicaSet.open(bench, join(bench.directory, 'cluster'), {
    dataPlanes: DATA_PLANES,
    workers: 1,
    fleet: WORKERS,
    driver: 'simulated',
  });
  const { view } = replicas;
  // The driver takes over the ids and NATS users of these processes.
  const fleet = view.workers[0]?.id ?? '';
  await stop(replicas.directory, [fleet]);
  const { cluster, worker, nats } = loadWorkerFile(replicas.configOf(fleet));
  const names = subjects(cluster);
  const workers = new DrivenWorkers(await connect(bench, nats), names, fleetIds(worker, WORKERS));
  const dataPlanes: DrivenDataPlane[] = [];
  for (const { id } of view.dataPlanes) {
    const file = loadDataPlaneFile(replicas.configOf(id));
    const dataPlane = new DrivenDataPlane(await connect(bench, file.nats), names, file.dataPlane);
    bench.atEnd(async () => dataPlane.stop());
    dataPlanes.push(dataPlane);
  }
  bench.say(`registering ${functions} functions`);
  await register((await replicas.settled()).grpc, functions, keepMs);
  await until('all functions known to the driver', TIMEOUT_MS, async () =>
    dataPlanes.every(({ revisions }) => revisions.length === functions) ? true : undefined,
  );
  const leader = await replicas.leader();
  const pids = {
    leader: view.replicas.find(({ id }) => id === leader.id)?.pid ?? 0,
    bus: replicas.natsPid,
    driver: process.pid,
  };
  for (const pid of [pids.bus, pids.driver, ...view.replicas.map((replica) => replica.pid)])
    pin(pid, pid === pids.leader ? leaderCore : otherCore);
  return { workers, dataPlanes, pids, term: leader.term };
}

async function connect({ atEnd }: Bench, nats: NatsClient): Promise<Bus> {
  const bus = natsBus({ ...nats, name: 'driver', system: undefined }, systemClock, systemLogger('warn'));
  atEnd(() => bus.close());
  return until('connecting to NATS', TIMEOUT_MS, async () => (bus.status().up ? bus : undefined));
}

async function register(leader: string, functions: number, keepMs: number): Promise<void> {
  const client = new ApiClient({ servers: [leader], token: undefined, timeoutMs: TIMEOUT_MS });
  const spec = {
    artifact: ARTIFACT_DIGEST,
    entry: 'index.mjs',
    resources: { cpuMillis: 10, memoryMiB: 16 },
    stableWindowMs: 1_000,
    scaleToZeroGraceMs: keepMs,
  };
  try {
    await client.upload(ARTIFACT, ARTIFACT_DIGEST);
    await concurrently(Array.from({ length: functions }).keys(), IN_FLIGHT, (n) =>
      client.putFunction({ name: `ceiling-${n}`, ...spec }, { ifGeneration: undefined, trial: false }),
    );
  } finally {
    client.close();
  }
}

/** The first and the last core that this process may use: neighbours may be threads of one core. */
function twoCores(): readonly [string, string] {
  const allowed = /^Cpus_allowed_list:\s*(.*)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  const [first, ...others] = allowed.split(/[,-]/);
  const last = others.at(-1);
  if (first !== undefined && last !== undefined) return [first, last];
  throw new BatonError('unsupported', 'this benchmark needs two cores');
}

/** With all its threads, so that garbage collection and compilation count too. */
function pin(pid: number | undefined, core: string): void {
  try {
    execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', core, String(pid)], { stdio: 'ignore' });
  } catch (cause) {
    throw new BatonError('io', 'cannot pin a process to a core', { cause, hint: 'install util-linux' });
  }
}
