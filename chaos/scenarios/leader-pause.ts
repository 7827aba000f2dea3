/**
 * The leader is stopped for longer than two elections, and continued. No process may obey it any more
 * (FENCE), and its acknowledgements must be true (LIN).
 */
import { suspendLeader } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const leaderPause: Scenario = siege({
  name: 'leader-pause',
  about: 'the leader paused for longer than two elections, then resumed',
  strike: suspendLeader,
  leaderChanges: (strikes) => strikes,
  mayElectMore: true,
  isStable: true,
});
