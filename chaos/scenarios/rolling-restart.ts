/**
 * An operator restarts all processes gracefully, one after the other: only requests that reach a data plane
 * just as it closes may be affected.
 *
 * Every process, including NATS, must exit by itself after SIGTERM.
 */
import { restart } from '../faults/outages.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

/** Every replica once, and so the leader too. */
const ALL = 10;

export const rollingRestart: Scenario = siege({
  name: 'rolling-restart',
  about: 'every process restarted gracefully, one at a time',
  plan: { nats: 3 },
  // However long that takes.
  usual: { kind: 'time', faultsMs: 10_000, least: ALL },
  strike: (play, _random, n) => {
    const { members } = play.stage;
    // The leader is restarted in its turn, and its successor may be too.
    return restart(play, members[(play.world.options.seed + n) % members.length]?.id ?? '');
  },
  leaderChanges: (strikes) => (strikes < ALL ? 0 : 1),
  mayElectMore: true,
  isStable: false,
});
