/**
 * Once faults have stopped, and another host has room, no revision with a minimum of two or more stays on one
 * host.
 */
import { expect, test } from 'vitest';
import { Cluster } from './model/cluster.ts';
import { FUNCTIONS } from './histories/function-names.ts';
import { anyHistory } from './histories/generators.ts';
import { assertHistories, play, rest } from './play-history.ts';
import { finish, hostOf } from './test-cluster.ts';

/** A minute for the hosts, or for a worker where a start has failed, and the move. */
const SPREAD_SECONDS = 70;

function onOneHost(cluster: Cluster): string[] {
  const hostsOf = (revision: number) =>
    cluster
      .liveWorkers()
      .filter(({ core }) =>
        [...core.sandboxes.values()].some((one) => one.revision === revision && one.state === 'ready'),
      )
      .map(({ id }) => hostOf(id));
  return cluster
    .functions()
    .flatMap(({ name, routes, revisions }) =>
      revisions
        .filter(
          ({ id, spec }) =>
            spec.scaling.min >= 2 &&
            routes.some(({ revision }) => revision === id) &&
            new Set(hostsOf(id)).size < 2,
        )
        .map(() => name),
    );
}

test('every minimum of two or more ends on several hosts, and no request fails on the way', async () => {
  let moved = 0;
  await assertHistories(
    anyHistory.map((history) => ({
      ...history,
      of: { ...history.of, workers: 3 + (history.of.workers % 2) },
    })),
    (history) => {
      const cluster = new Cluster(history.random, history.of);
      for (const [at, name] of FUNCTIONS.entries())
        cluster.deploy(
          name,
          { min: 2, concurrency: at, target: 100 },
          { percent: 100, tag: '', trial: false, insists: true },
        );
      finish(play(cluster, history));
      // In every other history, the last fault takes all hosts but one.
      if (history.random % 2 === 0) {
        cluster.endFaults();
        for (const id of cluster.workerIds.slice(2)) cluster.killWorker(id);
        cluster.run(8_000);
      }
      finish(rest(cluster));
      for (const id of cluster.workerIds) cluster.cordon(id, { on: false, drain: false });
      const confined = onOneHost(cluster);
      moved += confined.length;
      const before = cluster.requests.length;
      for (let second = 0; second < SPREAD_SECONDS && onOneHost(cluster).length > 0; second++) {
        for (const name of confined) cluster.call(name, cluster.dataPlaneIds[0]!);
        cluster.run(1_000);
      }
      cluster.run(5_000);
      expect(onOneHost(cluster)).toEqual([]);
      expect(cluster.requests.slice(before).filter(({ outcome }) => outcome !== 'ok')).toEqual([]);
    },
    { seed: 6, runs: 16 },
  );
  expect(moved).toBeGreaterThan(5);
});
