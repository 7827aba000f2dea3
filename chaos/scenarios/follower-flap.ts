/**
 * A disruptive server: a follower is cut off and reconnected again and again. It asks for PreVotes that it
 * cannot get, and must never disturb the leader.
 *
 * Neither the term nor the leader may change.
 */
import { ways } from '../faults/links.ts';
import { flapFollower } from '../faults/partitions.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const followerFlap: Scenario = siege({
  name: 'follower-flap',
  about: 'a follower repeatedly partitioned and reconnected',
  plan: { nats: 3, proxied: ['bus'] },
  strike: (play, random, n) => {
    const way = ways[(play.world.options.seed + n) % ways.length] ?? 'both';
    return flapFollower(play, random, way);
  },
  leaderChanges: () => 0,
  isStable: true,
  // The last heartbeat may have come a second before the cut.
  silenceMs: 2_000,
});
