/**
 * A worker is cut off from its NATS server, or with its whole host from the others, for longer than the
 * suspicion interval. Its sandboxes must keep serving data planes that still have their endpoints. They are
 * replaced, and when the worker is back the surplus must be drained.
 */
import { partitionWorker, partitionWorkerHost } from '../faults/partitions.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const workerPartitionHeal: Scenario = siege({
  name: 'worker-partition-heal',
  about: 'a worker, or its host, partitioned until it is replaced, then reconnected',
  plan: { nats: 3, workers: 3, driver: 'process', hasStore: true, proxied: ['bus'] },
  traffic: { cold: { functions: 8, everyMs: 2_500 } },
  strike: (play, random, n) => {
    const isAlone = (play.world.options.seed + n) % 2 === 0;
    return isAlone ? partitionWorker(play, random) : partitionWorkerHost(play, random);
  },
  leaderChanges: () => 0,
  mayElectMore: true,
  isStable: false,
});
