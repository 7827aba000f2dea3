/**
 * A data plane without a bus serves the functions that it knows for as long as that lasts. Afterwards its
 * view must match all others.
 */
import { partitionDataPlane } from '../faults/partitions.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const dataPlanePartition: Scenario = siege({
  name: 'data-plane-partition',
  about: 'a data plane cut off from its NATS server, for less than its lease and for more',
  plan: { nats: 3, driver: 'process', hasStore: true, proxied: ['bus'] },
  traffic: { cold: { functions: 8, everyMs: 2_500 } },
  strike: partitionDataPlane,
  leaderChanges: () => 0,
  isStable: true,
});
