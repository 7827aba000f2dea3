/**
 * One host at a time has a clock that is minutes to weeks off, in either direction, also across its restart
 * and a change of leader.
 */
import { expect } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { prng } from '../../../src/lib/prng.ts';
import { hostOf } from '../sim-facts.ts';
import { CallCluster } from './cluster.ts';

const MINUTE_MS = 60_000;
/** By then, the leader has recorded the names of its workers. */
const RECORDED_MS = 2_000;
const ROUNDS = 4;
const DELAY_MS = 3_000;
/** A lost host delays a call or a tick by a few seconds. The smallest step is much longer. */
const LATE_MS = 30_000;

export async function runClockSteps(seed: number, replicas = 3): Promise<void> {
  const cluster = new CallCluster(seed, { replicas, dataPlanes: 3, workers: 3 });
  const { world } = cluster;
  const random = prng(`${seed}/clock steps`);
  const setClock = (host: string, offsetMs: number): void => {
    for (const [id, skew] of world.skews) if (hostOf(id) === host) skew.wallMs = offsetMs;
  };
  // A leader records no names of simulated workers, and a single replica waits only for recorded ones.
  const driver = world.sandboxes.driver.bind(world.sandboxes);
  if (replicas === 1)
    world.sandboxes.driver = (...parts) => Object.assign(driver(...parts), { name: 'process' });
  await cluster.run(async () => {
    const expiresMs = (world.leader()?.process?.clock.wall() ?? 0) + 10 * MINUTE_MS;
    await cluster.deploy('job', { min: 1, async: { maxAgeMs: MINUTE_MS } });
    await cluster.deploy('ticker', { triggers: [{ every: '2s' }] });
    await cluster.deploy('job--pr', { preview: { name: 'pr', expiresMs } });
    const distant = await cluster.submit('job', { headers: { 'x-baton-delay': '10m' } });
    if (replicas === 1) await cluster.sleep(RECORDED_MS);
    for (let round = 0; round < ROUNDS; round++) {
      const id = round % 2 === 0 ? (world.leader()?.id ?? 'r1') : `r${1 + random.below(3)}`;
      const sign = (seed + (round >> 1)) % 2 === 0 ? 1 : -1;
      setClock(hostOf(id), sign * 2 * MINUTE_MS * 2 ** random.below(15));
      if (random.below(3) === 0) await restart(cluster, hostOf(id));
      if (random.below(2) === 0 && replicas > 1) await cluster.api('transferLeadership', { to: id });
      await expectTimelyWork(cluster);
      setClock(hostOf(id), 0);
      await expectTimelyWork(cluster);
    }
    expect(await cluster.status(distant)).toMatchObject({ state: 'waiting', attempts: 0 });
    expect((await cluster.api('listFunctions', {})).rows).toHaveLength(3);
  });
  expect(world.violations).toEqual([]);
}

async function restart(cluster: CallCluster, host: string): Promise<void> {
  const { replicas, planes, workers } = cluster.world;
  for (const { id, process } of [...replicas, ...planes, ...workers])
    if (hostOf(id) === host) process?.kill();
  cluster.startAll();
  await cluster.until('the restart', () => planes.every(({ plane }) => plane?.isConfirmed));
  // The first beacon of a single replica has no time.
  if (replicas.length === 1)
    await cluster.until(
      'the time',
      () => planes.every(({ process }) => process?.roleTime.clusterTime.isPending === false),
      1_000,
    );
}

/** Each data plane accepts a delayed call, and the schedule ticks. */
async function expectTimelyWork(cluster: CallCluster): Promise<void> {
  const { world, arrivals } = cluster;
  const dueMs = world.nowMs + DELAY_MS;
  // A single replica carries the other hosts' time from one report to the next, on a monotonic clock that
  // drifts.
  const driftMs =
    world.replicas.length > 1 ? 0 : (limits.processInfoMs * world.options.timing.driftPerMille) / 1_000;
  // A host with a wrong clock learns the time through two messages: a replica's to the leader, and the
  // leader's beacon.
  const { baseMs, outlierMs } = world.options.delays;
  const lagMs = 2 * (baseMs + outlierMs);
  const headers = { 'x-baton-delay': `${DELAY_MS}ms` };
  for (const id of await Promise.all(world.planes.map((via) => cluster.submit('job', { via, headers })))) {
    expect(await cluster.status(id, LATE_MS / 1_000)).toMatchObject({ state: 'succeeded' });
    expect(cluster.runsOf(id)[0]?.atMs).toBeGreaterThan(dueMs - lagMs - driftMs);
  }
  await cluster.until(
    'a tick',
    () => arrivals.some(({ name, atMs }) => name === 'ticker' && atMs > dueMs),
    LATE_MS,
  );
}
