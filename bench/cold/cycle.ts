/**
 * A cluster whose functions are called in a cycle. Each is at zero again before its next turn, so a request
 * is a start and a stop.
 */
import { total } from '../../src/hosting/local/metrics.ts';
import type { Send } from '../../cluster/testbed/load.ts';
import type { BenchCluster, ClusterPlan } from '../lib/cluster.ts';
import { CpuMeter } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { openColdCluster, registerCold } from './cluster.ts';
import { saturating, type Callers } from './loads.ts';
import type { Probed } from './probe.ts';
import { coldRow, type ColdRow } from './result.ts';

export interface Setup {
  readonly bench: Bench;
  /** In the cycle. */
  readonly functions: number;
  /** Starts before the measurement. */
  readonly warmUp: number;
}

/** Long enough for V8's memory reducer to run. */
export const REST_MS = 25_000;
/** The length of the load on a young or rested process. */
export const BURST_SECONDS = 3;

const QUICK_STOP = { stableWindowMs: 1_000, scaleToZeroGraceMs: 0 };
const PLACED = 'baton_leader_events_total{kind="placed"}';
const PROBE = new URL('probe.js', import.meta.url).href;
const PROBE_TIMEOUT_MS = 30_000;

export class Cycle {
  readonly cluster: BenchCluster;
  readonly send: Send;
  readonly #setup: Setup;
  #sent = 0;

  private constructor(cluster: BenchCluster, setup: Setup) {
    this.cluster = cluster;
    this.#setup = setup;
    this.send = cluster.caller.sender(() => this.nextPath());
  }

  /** All callers are at the first data plane. @param others room for this many further sandboxes */
  static async open(setup: Setup, name: string, plan: ClusterPlan = {}, others = 0): Promise<Cycle> {
    const { bench, functions } = setup;
    const cluster = await openColdCluster(bench, name, functions + others, {
      calledDataPlanes: 1,
      preload: PROBE,
      ...plan,
    });
    bench.say(`${name}: registering ${functions} functions`);
    await registerCold(
      cluster,
      Array.from({ length: functions }, (_, n) => `cold-${n}`),
      QUICK_STOP,
    );
    return new Cycle(cluster, setup);
  }

  /** All are loaded until the slowest is warm, so that none rests. */
  static async warmUp(cycles: readonly Cycle[], { bench, warmUp }: Setup): Promise<void> {
    bench.say(`warming up with ${warmUp} starts`);
    const callers = saturating(() => cycles.every((cycle) => cycle.#sent >= warmUp));
    await Promise.all(cycles.map(({ send }) => callers.run(send)));
  }

  nextPath(): string {
    return `/function/cold-${this.#sent++ % this.#setup.functions}`;
  }

  /** The followers take no part in a start, so the figures leave them out. */
  async measure({ rate, run }: Callers, send: Send = this.send): Promise<ColdRow> {
    const { cluster } = this;
    await cluster.caller.connect();
    const { id: leader, term } = await cluster.untilLeader();
    const roles = [leader, ...cluster.ids('data-plane'), ...cluster.ids('worker')];
    const pids = [...roles, ...cluster.ids('nats')].map((id) => [id, cluster.runningPid(id)] as const);
    const placedBefore = await this.#placedBy(leader);
    await Promise.all(roles.map((id) => this.#probe(id)));
    const cpu = new CpuMeter(Object.fromEntries(pids));
    const load = await run(send);
    cluster.signal.throwIfAborted();
    const cpuUsPerStart = cpu.perOperation(load.latenciesMs.length);
    const probed = await Promise.all(roles.map((id) => this.#probe(id)));
    for (const [reason, { length }] of load.failures) this.#setup.bench.say(`${length} × ${reason}`);
    const placed = (await this.#placedBy(leader)) - placedBefore;
    const elections = (await cluster.untilLeader()).term - term;
    return coldRow(rate, load, { cpuUsPerStart, leader, placed, elections, probed });
  }

  /** A busy leader may not respond at the first attempt. */
  async #placedBy(leader: string): Promise<number> {
    const { cluster } = this;
    return total(
      await cluster.until(`the metrics of ${leader}`, PROBE_TIMEOUT_MS, () => cluster.metrics(leader)),
      PLACED,
    );
  }

  async #probe(id: string): Promise<Probed> {
    const { cluster } = this;
    const mark = cluster.logMark(id);
    process.kill(cluster.runningPid(id), 'SIGUSR2');
    const read = (): string | undefined => /^probed (.*)\n/m.exec(cluster.logSince(id, mark))?.[1];
    return JSON.parse(await cluster.until(`the figures of ${id}`, PROBE_TIMEOUT_MS, read)) as Probed;
  }
}
