/**
 * The leader's host is cut off from all others, in both directions or in one. Each time the others must elect
 * a new leader, the old one must stop leading, and calls of warm functions on either side must not be
 * affected.
 */
import { ways } from '../faults/links.ts';
import { partitionLeader } from '../faults/partitions.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const leaderPartition: Scenario = siege({
  name: 'leader-partition',
  about: 'the leader’s host cut off, both ways and each way alone',
  plan: { nats: 3, proxied: ['bus'] },
  strike: (play, random, n) => {
    const way = ways[(play.world.options.seed + n) % ways.length] ?? 'both';
    return partitionLeader(play, random, way);
  },
  leaderChanges: (strikes) => strikes,
  mayElectMore: true,
  isStable: true,
  // A new leader counts from its beginning.
  silenceMs: 3_000,
});
