/**
 * NATS servers are stopped: connections stay open, and all messages arrive late when the servers continue. No
 * process may obey a deposed leader's messages (FENCE).
 */
import { suspendNats } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const natsPause: Scenario = siege({
  name: 'nats-pause',
  about: 'NATS servers paused and resumed: all, or the one on the leader’s host',
  plan: { nats: 3 },
  strike: (play, random, n) => {
    const { stage, chronicle } = play;
    return suspendNats(
      play,
      n % 2 === 0 ? stage.ids('nats') : [stage.natsBeside(chronicle.leader.id)],
      random,
    );
  },
  leaderChanges: () => 1,
  mayElectMore: true,
  isStable: true,
});
