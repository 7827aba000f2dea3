/**
 * A simulated cluster of several hosts. Host n has worker n and data plane n, and the first ones a replica.
 */
import { expect } from 'vitest';
import { CallCluster } from '../calls/cluster.ts';
import type { SimDataPlane, SimReplica, SimWorker } from '../members.ts';
import type { SimOptions } from '../options.ts';

export const numberOf = (id = ''): number => Number(id.replace(/^\D+/, ''));

export class HostsCluster extends CallCluster {
  constructor(hosts: number, options: Partial<SimOptions> = {}) {
    super(1, { workers: hosts, dataPlanes: hosts, lyingDisks: false, ...options });
  }

  get members(): (SimReplica | SimWorker | SimDataPlane)[] {
    return [...this.world.replicas, ...this.world.workers, ...this.world.planes];
  }

  /** Runs the script once the leader has reconstructed its state. */
  async play(script: () => Promise<void>): Promise<void> {
    await this.run(() => this.sleep(4_000).then(script));
    expect(this.world.violations).toEqual([]);
  }

  /** Drops all packets between these hosts and the others. */
  unplug(...hosts: readonly number[]): void {
    const isInside = (id: string): boolean => hosts.includes(numberOf(id));
    for (const from of this.members)
      for (const to of this.members)
        if (isInside(from.id) !== isInside(to.id)) this.world.network.cut(from.id, to.id);
  }

  /** The number of sandboxes on each host. */
  get counts(): number[] {
    const served = [...this.world.sandboxes.served.values()];
    return this.world.workers.map(({ id }) => served.filter(({ process }) => process.id === id).length);
  }
}
