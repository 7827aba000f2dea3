/**
 * One process after the other has a wall clock that is hours off and jumps: decisions may depend on monotonic
 * clocks alone.
 *
 * It needs `faketime`.
 */
import { BatonError } from '../../src/lib/errors.ts';
import { skewClock } from '../faults/clocks.ts';
import { faketime, type Faketime } from '../faults/faketime.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

async function preload(progress: (line: string) => void): Promise<string> {
  const tool: Faketime = await faketime(progress);
  if (tool.kind === 'found') return tool.preload;
  throw new BatonError('unavailable', `cannot skew clocks: ${tool.why}`);
}

export const clockSkew: Scenario = siege({
  name: 'clock-skew',
  about: 'wall clocks that are hours off, and jump',
  // If libfaketime cannot be installed, only this scenario fails, not the whole campaign.
  prepare: async (progress) => {
    await faketime(progress);
  },
  async strike(play, random, n) {
    const members = play.stage.members.filter(({ kind }) => kind !== 'nats');
    const id = members[(play.world.options.seed + n) % members.length]?.id ?? '';
    await skewClock(play, id, await preload((line) => play.say(line)), random);
  },
  leaderChanges: () => 0,
  mayElectMore: true,
  isStable: false,
});
