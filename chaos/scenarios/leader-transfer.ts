/**
 * Leadership is transferred again and again, as before maintenance: no request may be delayed, and nothing
 * that was acknowledged may be lost.
 */
import { transferLeader } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const leaderTransfer: Scenario = siege({
  name: 'leader-transfer',
  about: 'leadership transferred repeatedly',
  strike: transferLeader,
  leaderChanges: (strikes) => strikes,
  mayElectMore: true,
  isStable: true,
});
