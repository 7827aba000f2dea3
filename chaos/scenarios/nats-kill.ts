/**
 * NATS servers are killed: all at once, so that no replica can lead, or only the leader's, so that its
 * clients must reconnect to another. Warm traffic must not be affected; cold starts wait until there is a bus
 * again.
 */
import { killNats } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const natsKill: Scenario = siege({
  name: 'nats-kill',
  about: 'NATS servers killed: all, or the one on the leader’s host',
  plan: { nats: 3 },
  strike: (play, random, n) => {
    const { stage, chronicle } = play;
    return killNats(play, n % 2 === 0 ? stage.ids('nats') : [stage.natsBeside(chronicle.leader.id)], random);
  },
  leaderChanges: () => 1,
  mayElectMore: true,
  isStable: true,
});
