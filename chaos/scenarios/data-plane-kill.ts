/**
 * A data plane is killed during requests: only those may fail. After its restart it serves from its table
 * file at once.
 */
import { killDataPlane } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { diedInHand } from '../verifiers/excuses.ts';
import { verdict } from '../verifiers/verdict.ts';

export const dataPlaneKill: Scenario = siege({
  name: 'data-plane-kill',
  about: 'a data plane killed with requests in flight',
  plan: { driver: 'process', hasStore: true },
  traffic: { takesMs: 200, cold: { functions: 8, everyMs: 2_500 } },
  strike: killDataPlane,
  leaderChanges: () => 0,
  isStable: true,
  isExcused: ({ chronicle }, failure) => diedInHand(chronicle.faults, failure),
  verdicts({ chronicle, ledger }) {
    const lost = ledger.failures.filter((failure) => diedInHand(chronicle.faults, failure));
    return {
      inHand: verdict(lost.length === 0 ? ['no request was in flight'] : [], `${lost.length} requests`),
    };
  },
});
