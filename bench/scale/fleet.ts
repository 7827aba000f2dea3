/** A cluster with thousands of simulated workers in one process beside it, and sandboxes on all of them. */
import { systemClock } from '../../src/os/clock.ts';
import { Obstacle, until } from '../../src/lib/waiting.ts';
import { BenchCluster, simulatedFleet, STUB } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import { readMetrics, total, type Metrics } from '../../src/hosting/local/metrics.ts';

export interface FleetSize {
  readonly workers: number;
  readonly sandboxes: number;
}

/** Functions that are called in the failover, each once: from zero. They last for half a minute. */
export const COLD_FUNCTIONS = 1_200;
const PER_FUNCTION = 100;
/** Registered at once, ahead of the sandboxes that the leader starts. */
const AHEAD = 1_000;
const FILL_LIMIT_MS = 420_000;
const SAY_EVERY = 10_000;
const POLL_MS = 100;

/** Processes whose CPU time is reported. */
export type Busy = 'leader' | 'dataPlane' | 'workers' | 'nats';

export const coldFunction = (i: number): string => `cold-${i}`;

export class Fleet {
  readonly cluster: BenchCluster;
  readonly size: FleetSize;

  private constructor(cluster: BenchCluster, size: FleetSize) {
    this.cluster = cluster;
    this.size = size;
  }

  /** @param name of its directory @param program the `baton.js` of all its processes */
  static async open(bench: Bench, name: string, size: FleetSize, program: string): Promise<Fleet> {
    const plan = { ...simulatedFleet(size.workers), dataPlanes: 1, startMs: 5, program };
    return new Fleet(await BenchCluster.open(bench, name, plan), size);
  }

  get dataPlaneUrl(): string {
    return this.cluster.dataPlanes[0]?.url ?? '';
  }

  pidsUnder(leaderHttp: string): Record<Busy, number> {
    const { replicas, dataPlanes, workers, nats } = this.cluster.view;
    return {
      leader: replicas.find(({ http }) => http === leaderHttp)?.pid ?? 0,
      dataPlane: dataPlanes[0]?.pid ?? 0,
      workers: workers[0]?.pid ?? 0,
      nats: nats[0]?.pid ?? 0,
    };
  }

  async leaderMetrics(): Promise<Metrics | undefined> {
    return this.cluster.metrics((await this.cluster.untilLeader()).id);
  }

  dataPlaneMetrics(): Promise<Metrics | undefined> {
    return readMetrics(this.dataPlaneUrl);
  }

  /** Registers functions that want a hundred sandboxes each, no faster than the leader starts them. */
  async fill(bench: Bench): Promise<void> {
    const { sandboxes } = this.size;
    const resources = { cpuMillis: 10, memoryMiB: 16 };
    const documentOf = (name: string, min: number): object => ({ name, min, resources, ...STUB });
    await this.cluster.register(
      Array.from({ length: COLD_FUNCTIONS }, (_, i) => documentOf(coldFunction(i), 0)),
    );
    for (let wanted = 0; wanted < sandboxes; wanted += PER_FUNCTION) {
      const count = Math.min(PER_FUNCTION, sandboxes - wanted);
      if (wanted % SAY_EVERY === 0) bench.say(`requested ${wanted} of ${sandboxes} sandboxes`);
      await this.cluster.register([documentOf(`warm-${wanted / PER_FUNCTION}`, count)]);
      if (wanted + count > AHEAD) await this.#untilReady(wanted + count - AHEAD, bench);
    }
    await this.#untilReady(sandboxes, bench);
  }

  async #untilReady(wanted: number, { say }: Bench): Promise<void> {
    const { sandboxes, workers } = this.size;
    const attempt = async (): Promise<true | Obstacle> => {
      const ready = total(await this.leaderMetrics(), 'baton_sandboxes_ready');
      return ready >= wanted || new Obstacle(`${ready} of ${sandboxes} sandboxes on ${workers} workers`);
    };
    await until(systemClock, attempt, {
      everyMs: POLL_MS,
      timeoutMs: FILL_LIMIT_MS,
      progress: say,
      progressEveryMs: 5_000,
    });
  }
}
