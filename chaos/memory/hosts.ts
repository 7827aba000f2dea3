/**
 * Divides a stage into hosts with little memory: each is a worker and its jails in one cgroup. Their use is
 * sampled throughout.
 */
import { stop } from '../../src/hosting/local/local-cluster.ts';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { MemoryCgroup } from '../../cluster/testbed/memory-limit.ts';
import type { MemorySample } from '../report/memory-svg.ts';
import type { Stage } from '../stage.ts';

export const HOST_MIB = 1_536;
const SAMPLE_EVERY_MS = 250;
const EMPTYING = { everyMs: 50, timeoutMs: 20_000 };

export const memoryCgroup = (name: string): MemoryCgroup =>
  new MemoryCgroup(`baton-chaos-${process.pid}-${name}`, HOST_MIB);

export class LimitedHosts {
  /** By worker. */
  readonly samples: Map<string, MemorySample[]> = new Map();
  readonly #stage: Stage;
  readonly #cgroups = new Map<string, MemoryCgroup>();
  #sampler: NodeJS.Timeout | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Restarts the workers, which read their memory limit at their start. */
  async create(): Promise<void> {
    const workers = this.#stage.ids('worker');
    await Promise.all(workers.map((id) => this.#stage.stop(id)));
    await Promise.all(workers.map((id) => this.start(id)));
    await this.#stage.untilServing();
  }

  /** The worker gets its id as the label `host`. */
  async start(worker: string): Promise<void> {
    const cgroup = this.#cgroups.get(worker) ?? memoryCgroup(worker);
    this.#cgroups.set(worker, cgroup);
    await this.#stage.start(worker, ({ file, args }) => ({
      file: 'env',
      args: [`BATON_HOST_NAME=${worker}`, ...cgroup.prefix, file, ...args, '--label', `host=${worker}`],
    }));
  }

  sample(now: () => number): void {
    for (const worker of this.#cgroups.keys()) this.samples.set(worker, []);
    this.#sampler = setInterval(() => {
      for (const [worker, cgroup] of this.#cgroups)
        this.samples.get(worker)?.push({ atMs: now(), usedMiB: cgroup.anonymousMiB() });
    }, SAMPLE_EVERY_MS);
  }

  /** Stops the workers, whose jails are inside the cgroups. It also works after an interruption. */
  async remove(): Promise<void> {
    clearInterval(this.#sampler);
    await stop(this.#stage.directory, [...this.#cgroups.keys()]);
    for (const cgroup of this.#cgroups.values()) {
      await holdsWithin(systemClock, () => cgroup.isEmpty(), EMPTYING);
      cgroup.remove();
    }
  }
}
