/**
 * Sandboxes are killed one by one during requests: their worker must report it, others take over, and they
 * must be replaced.
 */
import { crashSandbox } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { diedWithSandbox } from '../verifiers/excuses.ts';

export const sandboxCrash: Scenario = siege({
  name: 'sandbox-crash',
  about: 'sandboxes killed with requests in flight',
  plan: { driver: 'process', hasStore: true },
  traffic: { takesMs: 200, cold: { functions: 8, everyMs: 2_500 } },
  strike: crashSandbox,
  leaderChanges: () => 0,
  isStable: false,
  isExcused: ({ chronicle }, failure) => diedWithSandbox(chronicle.faults, failure),
});
