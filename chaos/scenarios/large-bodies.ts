/**
 * Bodies of half a gigabyte stream through data planes and sandboxes and are echoed: memory must stay flat,
 * and other requests must not be affected.
 *
 * No process may grow by more than 192 MiB.
 */
import { passLargeBody } from '../faults/bodies.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const largeBodies: Scenario = siege({
  name: 'large-bodies',
  about: 'bodies of half a gigabyte, uploaded and echoed concurrently',
  plan: { driver: 'process' },
  traffic: { cold: { functions: 8, everyMs: 2_500 } },
  strike: (play, _random, n) => passLargeBody(play, n),
  leaderChanges: () => 0,
  isStable: true,
});
