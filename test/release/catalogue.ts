/**
 * The parts of `npm run release:check`. Each guards something that a release can break for its users. All of
 * them run on one commit, so together they must stay within about an hour on two cores.
 */
import { assert } from '../../src/lib/assert.ts';
import { longParts } from '../long/catalogue.ts';
import type { Command } from '../long/command.ts';

/** By name, in the order of a run. A part without a command here is the long tier's of that name. */
const PARTS: readonly (readonly [name: string, command?: Command])[] = [
  // The packed tarball
  ['e2e/tarball'],

  // Stored data of all releases
  ['formats', { vitest: ['test/golden/formats'] }],
  ['e2e/stored-data'],

  // Killed leaders, and a lost host
  ['recovery', { script: ['test:recovery', '--', '--runs', '100'] }],
  ['chaos/leader-kill'],
  ['chaos/metadata'],
  ['chaos/host-power'],

  // The seeds and histories that once failed
  ['regressions', { vitest: ['regressions'] }],

  // The rolling upgrade, and the refusal of an older release
  ['e2e/upgrade'],
  ['e2e/host-release'],
  ['e2e/older-processes'],
  ['e2e/older-release'],

  // Programs of the last release, also on older versions of Node
  ['e2e/upgraded-programs'],
  ['e2e/older-nodes'],

  // Jails
  ['integration/jail/clones'],
  ['integration/jail/relays'],
  ['jails/leaks'],

  // The frameworks
  ['frameworks', { script: ['test:frameworks', '--', '--no-skips'] }],
];

export function releaseParts(): ReadonlyMap<string, Command> {
  const long = longParts();
  return new Map(
    PARTS.map(([name, command = long.get(name)]) => {
      assert(command !== undefined, `the long tier has the part ${name}`);
      return [name, command];
    }),
  );
}
