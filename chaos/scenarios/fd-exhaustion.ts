/**
 * A data plane runs out of descriptors: it must refuse new callers, keep running and recover by itself, and
 * nothing else may be affected.
 */
import { exhaustDescriptors } from '../faults/scarcity.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { hadNoDescriptor } from '../verifiers/excuses.ts';

export const fdExhaustion: Scenario = siege({
  name: 'fd-exhaustion',
  about: 'a data plane that runs out of file descriptors',
  strike: exhaustDescriptors,
  leaderChanges: () => 0,
  isStable: false,
  isExcused: ({ chronicle }, failure) => hadNoDescriptor(chronicle.faults, failure),
});
