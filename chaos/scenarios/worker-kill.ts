/**
 * A worker is killed with its sandboxes: others must take over, every data plane must drop its endpoints, and
 * its sandboxes must be replaced.
 */
import { killWorker } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { diedWithSandbox } from '../verifiers/excuses.ts';

export const workerKill: Scenario = siege({
  name: 'worker-kill',
  about: 'a worker killed with its sandboxes',
  plan: { workers: 3, driver: 'process', hasStore: true },
  traffic: { cold: { functions: 8, everyMs: 2_500 } },
  strike: killWorker,
  leaderChanges: () => 0,
  isStable: false,
  isExcused: ({ chronicle }, failure) => diedWithSandbox(chronicle.faults, failure),
});
