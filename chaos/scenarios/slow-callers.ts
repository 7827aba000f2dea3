/**
 * Hundreds of callers never finish their requests (slowloris), and others read their responses very slowly:
 * their connections must be closed in time, and other requests must not be affected.
 *
 * There are 200 callers of the first kind and 20 of the second. Their slots must be freed too.
 */
import { besiegeSlowly } from '../faults/slowloris.ts';
import { besiegeWithoutReading } from '../faults/slow-readers.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

const CALLER_IDLE_MS = 5_000;
/** While buffers on the way have room, the response arrives in bursts. */
const CUT_MS = 4 * CALLER_IDLE_MS;

export const slowCallers: Scenario = siege({
  name: 'slow-callers',
  about: 'callers that never finish their requests, or read their responses very slowly',
  plan: { driver: 'process', callerIdleMs: CALLER_IDLE_MS },
  traffic: { cold: { functions: 8, everyMs: 2_500 } },
  // One strike takes longer than the default.
  usual: { kind: 'time', faultsMs: 8_000, least: 1 },
  async strike(play, _random, n) {
    const both = [besiegeSlowly(play, n), besiegeWithoutReading(play, n + 1, CUT_MS)];
    // An error in one of them is thrown after both are over.
    for (const one of await Promise.allSettled(both)) if (one.status === 'rejected') throw one.reason;
  },
  leaderChanges: () => 0,
  isStable: true,
});
