/**
 * The replicas are upgraded one by one, and one is downgraded too late: all states must stay equal, and a
 * replica must stop at a command that it does not know.
 *
 * The leader must reject the new command until all replicas support it.
 */
import { upgradeReplicas } from '../faults/upgrades.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const mixedVersions: Scenario = siege({
  name: 'mixed-versions',
  about: 'replicas of two versions side by side',
  usual: { kind: 'time', faultsMs: 5_000, least: 1 },
  strike: (play, _random, n) => upgradeReplicas(play, n),
  leaderChanges: () => 1,
  mayElectMore: true,
  isStable: true,
});
