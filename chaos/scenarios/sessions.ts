/**
 * Long responses, queued jobs, WebSockets and sessions stay open while the load rises and falls, functions
 * are deployed, and leaders are killed.
 *
 * No response that was cut off may look complete. Only a deployment may cut work or end a session. Functions
 * must shrink again, and stay within `max`.
 */
import { Extent } from '../extent.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import type { Scenario } from '../scenario.ts';
import { TIMES } from '../sessions/cluster.ts';
import { RealCluster } from '../sessions/real-cluster.ts';
import { Rounds } from '../sessions/rounds.ts';
import { judgeSessions } from '../verifiers/sessions.ts';

const ROUNDS = 2;

export const sessions: Scenario = {
  name: 'sessions',
  about: 'long responses, queued jobs and sessions, through falling load, deployments and leader kills',
  plan: { dataPlanes: 2, workers: 2, driver: 'process', streamGraceMs: TIMES.graceMs },

  async play(world) {
    const play = await Play.open(world, { functions: 1, sandboxes: 2, ratePerSecond: 10 });
    const cluster = new RealCluster(play, world.random.fork('kills'));
    const rounds = new Rounds(cluster, world.random.fork('rounds'));
    const count = world.options.isShort === true ? 1 : ROUNDS;
    const extent = new Extent(world.options, { kind: 'times', count }, 'round', () => play.chronicle.now());
    let played = 0;
    await play.act(async () => {
      try {
        await rounds.deployAll();
        for (; extent.goesOn(played); played++) await rounds.play();
      } finally {
        await cluster.close();
      }
    });
    return judge(play, {
      faults: extent.due(played),
      leaderChanges: extent.due(played),
      verdicts: () => judgeSessions(rounds.history, TIMES),
      figures: { streams: rounds.history.streams.length, deployments: rounds.history.deployments.length },
    });
  },
};
