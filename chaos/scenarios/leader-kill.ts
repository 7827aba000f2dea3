/** Leaders are killed again and again: no request may fail, warm or cold, and nothing that was acknowledged may be lost. */
import { killLeader } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const leaderKill: Scenario = siege({
  name: 'leader-kill',
  about: 'the leader killed repeatedly',
  strike: killLeader,
  leaderChanges: (strikes) => strikes,
  mayElectMore: true,
  isStable: true,
});
