/**
 * The histories of recovery.test.ts, played by the production roles in the simulator's world: a few, and what
 * shows that a broken promise would be noticed there.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { TableView } from '../../../src/data-plane/tables/table-view.ts';
import { encodeEndpointBatch } from '../../../src/wire/broadcast-codec.ts';
import { FUNCTIONS } from './histories/function-names.ts';
import {
  controlPlaneHistory,
  longHistory,
  ownershipHistory,
  updateHistory,
  type History,
} from './histories/generators.ts';
import { names } from './checks/agreement.ts';
import { hasFailed } from './request.ts';
import { messageOf, play, rest } from './play-history.ts';
import { RoleCluster } from './roles/role-cluster.ts';
import { playByRoles, roleCounterexample, type Plant, type Played } from './roles/role-run.ts';
import { finishLater, type ClusterSize } from './test-cluster.ts';
import type { Step } from './histories/steps.ts';

const of: ClusterSize = { workers: 2, dataPlanes: 1, servers: 1 };
const deploy: Step = {
  do: 'deploy',
  fn: 0,
  min: 2,
  concurrency: 0,
  percent: 100,
  tagged: false,
  again: false,
  trial: false,
  insists: true,
};
const PLAINLY = { percent: 100, tag: '', trial: false, insists: true } as const;
const wait = (ms: number): Step => ({ do: 'wait', ms });
const failOver: Step = { do: 'fail over', old: 'dead', leaderlessMs: 0 };
const history = (...steps: Step[]): History => ({ random: 1, of, steps });

async function held(one: History): Promise<Played> {
  try {
    return await playByRoles(one);
  } catch (error) {
    throw new Error((await roleCounterexample(one, messageOf(error))).text, { cause: error });
  }
}

describe('the roles', () => {
  test('keep what there is and come to rest, whatever happens', async () => {
    const played: Played[] = [];
    for (const one of await fc.sample(longHistory, { seed: 1, numRuns: 7 })) played.push(await held(one));
    for (const one of await fc.sample(ownershipHistory, { seed: 3, numRuns: 4 }))
      played.push(await held(one));
    expect(played.reduce((sum, { failovers }) => sum + failovers, 0)).toBeGreaterThan(30);
    expect(played.flatMap(({ tasks }) => tasks)).toEqual(
      expect.arrayContaining(['run', 'release', 'process']),
    );
  });

  test('end nothing, fail nothing and start no second fleet while only the control plane suffers', async () => {
    for (const one of await fc.sample(controlPlaneHistory, { seed: 2, numRuns: 4 })) {
      const cluster = await serving(one);
      const fleet = fleetOf(cluster);
      await finishLater(play(cluster, one));
      await finishLater(rest(cluster));
      expect(fleetOf(cluster)).toBe(fleet);
      expect(cluster.callers.requests.filter(({ outcome }) => outcome !== 'ok')).toEqual([]);
      expect(cluster.startedCount).toBe(2 * FUNCTIONS.length);
    }
  });

  test('fail no request while functions that serve are updated', async () => {
    for (const one of await fc.sample(updateHistory, { seed: 5, numRuns: 3 })) {
      const cluster = await serving(one);
      await finishLater(play(cluster, one));
      await finishLater(rest(cluster));
      expect(cluster.callers.requests.filter(hasFailed)).toEqual([]);
    }
  });

  test('are told by a short script where they break a promise', async () => {
    const restart: Step = { do: 'restart worker', who: 0 };
    const long = history(deploy, wait(500), failOver, wait(800), restart, wait(700));
    const why = await brokenBy(long, forgetfulDisks);
    expect(why).toMatch(/^at [\d.]+ s: FENCE: w1 of sim goes from term \d+ back to term \d+$/);
    const { text } = await roleCounterexample(long, why, forgetfulDisks);
    expect(text).toMatch(/\nplayed by the roles, in a cluster of 3 replicas, 2 workers/);
    expect(text).toContain('restart worker w1');
    expect(text).not.toContain('deploy');
  });

  test('are seen to withdraw what serves, before they know what there is', async () => {
    const withdraw: Plant = (cluster) => {
      cluster.world.scheduler.after(5_000, () => withdrawAll(cluster));
    };
    const why = await brokenBy(history(deploy, wait(4_000), failOver, wait(1_500)), withdraw);
    expect(why).toMatch(/^at 5\.\d+ s: R2: term \d+ withdraws ant-\S+ during reconstruction$/);
  });

  test('are seen to lose what serves from their tables', async () => {
    const why = await brokenBy(history(deploy, wait(4_000), failOver, wait(1_500)), (cluster) => {
      cluster.world.scheduler.after(5_000, () => emptyTables(cluster));
    });
    expect(why).toMatch(/^at 5\.\d+ s: R2: d1 drops ant-\S+, which term \d+ never withdrew$/);
  });

  test('are seen to answer for one another', async () => {
    const twin: Step = { ...deploy, fn: 1 };
    const call: Step = { do: 'call', fn: 1, through: 0, times: 3 };
    const why = await brokenBy(history(deploy, twin, wait(4_500), call, wait(500)), (cluster) => {
      cluster.world.scheduler.after(4_000, () => mixUp(cluster));
    });
    expect(why).toMatch(/^at [\d.]+ s: R7: a request for bee, .* reaches ant, /);
  });
});

/** Each function from two sandboxes. */
async function serving({ random, of }: History): Promise<RoleCluster> {
  const cluster = await RoleCluster.start(random, of);
  for (const name of FUNCTIONS) cluster.deploy(name, { min: 2, concurrency: 0, target: 100 }, PLAINLY);
  await cluster.run(5_000);
  return cluster;
}

function fleetOf(cluster: RoleCluster): string {
  return names(cluster.clusterState().truth.map(({ id }) => id));
}

async function brokenBy(one: History, plant: Plant): Promise<string> {
  return playByRoles(one, plant).then(() => 'nothing', messageOf);
}

/** Workers come back with the file that they had at the beginning. */
function forgetfulDisks({ world }: RoleCluster): void {
  for (const worker of world.workers) {
    const first = worker.state;
    Object.defineProperty(worker, 'state', {
      get: () => first,
      set() {
        // The disk forgets.
      },
    });
  }
}

/** In the name of the leader, which knows nothing of it. */
function withdrawAll(cluster: RoleCluster): void {
  const { leader } = cluster;
  const changes = cluster
    .clusterState()
    .truth.map(({ id, revision }) => ({ kind: 'withdraw', sandbox: id, revision }) as const);
  const batch = { fence: cluster.busChecks.fence, seq: 1_000, changes };
  leader?.bus?.publish(`baton.sim.endpoints.${leader.id}`, encodeEndpointBatch(batch));
}

/** From now on data planes show none of the endpoints that they had. */
function emptyTables({ world }: RoleCluster): void {
  for (const { peerFront } of world.planes) {
    const send = peerFront.send.bind(peerFront);
    peerFront.send = (target, headers, answer) =>
      send(target, headers, (given) => {
        const view = JSON.parse(given.body) as TableView;
        answer({ ...given, body: JSON.stringify({ ...view, endpoints: [] }) });
      });
  }
}

/** Every sandbox answers as the first one does. */
function mixUp({ world }: RoleCluster): void {
  const { served } = world.sandboxes;
  const [first] = served.values();
  if (first === undefined) return;
  for (const [address, { process }] of served) served.set(address, { ...first, process });
}
