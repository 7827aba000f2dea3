/**
 * Three real replicas and NATS, with the driver in place of workers and data planes. The leader has a core to
 * itself.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { natsBus } from '../../src/adapters/nats/nats-bus.ts';
import { systemClock } from '../../src/os/clock.ts';
import { systemLogger } from '../../src/adapters/system/logger.ts';
import type { NatsClient } from '../../src/config/common.ts';
import { loadDataPlaneFile } from '../../src/config/data-plane.ts';
import { fleetIds, loadWorkerFile } from '../../src/config/worker.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { Bus } from '../../src/ports/bus.ts';
import { subjects } from '../../src/wire/subjects.ts';
import { BenchCluster, simulatedFleet, STUB } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import { DrivenDataPlane } from './data-plane.ts';
import { DrivenWorkers } from './workers.ts';

export const WORKERS = 100;
export const DATA_PLANES = 3;
const TIMEOUT_MS = 30_000;

export interface CeilingCluster {
  readonly testbed: BenchCluster;
  readonly workers: DrivenWorkers;
  readonly dataPlanes: readonly DrivenDataPlane[];
  readonly pids: Readonly<Record<'leader' | 'bus' | 'driver', number>>;
  /** Of the leader that was pinned. */
  readonly term: number;
}

/** @param keepMs how long an idle sandbox stays */
export async function openCluster(bench: Bench, functions: number, keepMs: number): Promise<CeilingCluster> {
  const [leaderCore, otherCore] = twoCores();
  const testbed = await BenchCluster.open(bench, 'cluster', {
    dataPlanes: DATA_PLANES,
    ...simulatedFleet(WORKERS),
  });
  // The driver takes over the ids and NATS users of these processes.
  await testbed.stopEach('data-plane');
  await testbed.stopEach('worker');
  const { cluster, worker, nats } = loadWorkerFile(testbed.configPath(testbed.ids('worker')[0] ?? ''));
  const names = subjects(cluster);
  const workers = new DrivenWorkers(await connect(bench, testbed, nats), names, fleetIds(worker, WORKERS));
  const dataPlanes: DrivenDataPlane[] = [];
  for (const { id } of testbed.dataPlanes) {
    const file = loadDataPlaneFile(testbed.configPath(id));
    const dataPlane = new DrivenDataPlane(await connect(bench, testbed, file.nats), names, file.dataPlane);
    bench.atEnd(async () => dataPlane.stop());
    dataPlanes.push(dataPlane);
  }
  bench.say(`registering ${functions} functions`);
  await testbed.untilStable();
  const keys = {
    resources: { cpuMillis: 10, memoryMiB: 16 },
    stableWindowMs: 1_000,
    scaleToZeroGraceMs: keepMs,
  };
  await testbed.register(
    Array.from({ length: functions }, (_, n) => ({ name: `ceiling-${n}`, ...STUB, ...keys })),
  );
  await testbed.until('all functions known to the driver', TIMEOUT_MS, () =>
    dataPlanes.every(({ revisions }) => revisions.length === functions),
  );
  const leader = await testbed.untilLeader();
  const pids = {
    leader: testbed.runningPid(leader.id),
    bus: testbed.runningPid(testbed.ids('nats')[0] ?? ''),
    driver: process.pid,
  };
  for (const pid of [pids.bus, pids.driver, ...testbed.ids('replica').map((id) => testbed.runningPid(id))])
    pin(pid, pid === pids.leader ? leaderCore : otherCore);
  return { testbed, workers, dataPlanes, pids, term: leader.term };
}

async function connect({ atEnd }: Bench, testbed: BenchCluster, nats: NatsClient): Promise<Bus> {
  const bus = natsBus({ ...nats, name: 'driver', system: undefined }, systemClock, systemLogger('warn'));
  atEnd(() => bus.close());
  return testbed.until('connecting to NATS', TIMEOUT_MS, () => bus.status().up && bus);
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
function pin(pid: number, core: string): void {
  try {
    execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', core, String(pid)], { stdio: 'ignore' });
  } catch (cause) {
    throw new BatonError('io', 'cannot pin a process to a core', { cause, hint: 'install util-linux' });
  }
}
