/**
 * The connection to one sandbox of a function is slow, narrow, sliced, refused, reset or silent. Requests
 * must go to another one where that is possible. Only those that were sent to a silent sandbox, or were reset
 * when the retry budget was used up, may fail; other functions must not be affected.
 */
import { ailDoor, doorKinds } from '../faults/doors.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { sentIntoSilence } from '../verifiers/excuses.ts';

/** Timeout of the functions: no request takes longer. */
const SILENCE_MS = 2_000;

export const sandboxLink: Scenario = siege({
  name: 'sandbox-link',
  about: 'every kind of network fault between the data planes and a sandbox',
  plan: { driver: 'process', proxied: ['sandboxes'] },
  traffic: { timeoutMs: SILENCE_MS, cold: { functions: 8, everyMs: 2_500 } },
  strike: async (play, random, n) => {
    const kind = doorKinds[(play.world.options.seed + n) % doorKinds.length];
    if (kind !== undefined) await ailDoor(play, random, kind);
  },
  leaderChanges: () => 0,
  isStable: false,
  isExcused: ({ chronicle }, failure) => sentIntoSilence(chronicle.faults, failure, SILENCE_MS),
});
