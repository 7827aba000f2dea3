/** `--bootstrap-if-new`: empty replicas start a cluster only if there has never been one. */
import { expect, it } from 'vitest';
import type { SimReplica } from './members.ts';
import { drawOptions } from './options.ts';
import { Oracles } from './oracles.ts';
import { World } from './world.ts';

const PATIENCE_MS = 30_000;
const SEEDS = [1, 2, 3];

function newWorld(seed: number): World {
  const world = new World({ ...drawOptions(seed), replicas: 3 });
  world.bootstrapIfNew = true;
  return world;
}

const votes = ({ controlPlane }: SimReplica): boolean =>
  controlPlane?.isReady() === true && controlPlane.raft().voter;
const isWhole = (world: World): boolean => world.leader() !== undefined && world.replicas.every(votes);
const comes = (world: World, isSo: () => boolean): Promise<boolean> =>
  world.scheduler.runUntil(world.nowMs + PATIENCE_MS, isSo);

async function founded(seed: number): Promise<World> {
  const world = newWorld(seed);
  for (const replica of world.replicas) world.startReplica(replica);
  expect(await comes(world, () => isWhole(world))).toBe(true);
  return world;
}

function loseDisks(world: World, replicas: readonly SimReplica[]): void {
  for (const replica of replicas) {
    replica.process?.kill();
    replica.disk.wipe();
  }
  for (const replica of replicas) world.startReplica(replica);
}

it.each(SEEDS)('two of three empty replicas wait for the third (seed %i)', async (seed) => {
  const world = newWorld(seed);
  for (const replica of world.replicas.slice(0, 2)) world.startReplica(replica);
  expect(await comes(world, () => world.replicas.some(votes))).toBe(false);
  for (const replica of world.replicas) world.startReplica(replica);
  expect(await comes(world, () => isWhole(world))).toBe(true);
});

it.each(SEEDS)('a replica that lost its disk rejoins the same history (seed %i)', async (seed) => {
  const world = await founded(seed);
  const commit = world.leader()?.controlPlane?.raft().commit ?? Infinity;
  loseDisks(world, [world.leader() as SimReplica]);
  expect(await comes(world, () => isWhole(world))).toBe(true);
  expect(world.leader()?.controlPlane?.raft().commit).toBeGreaterThan(commit);
});

it.each(SEEDS)('two empty replicas do not outvote the one with the data (seed %i)', async (seed) => {
  const world = await founded(seed);
  const [survivor, ...lost] = world.replicas;
  survivor?.process?.kill();
  loseDisks(world, lost);
  expect(await comes(world, () => lost.some(votes))).toBe(false);
  world.startReplica(survivor as SimReplica);
  expect(await comes(world, () => lost.some(votes))).toBe(false);
});

it.each(SEEDS)(
  'after the loss of all disks, a running worker prevents a new start, and a data plane does not (seed %i)',
  async (seed) => {
    const world = await founded(seed);
    for (const worker of world.workers) world.startWorker(worker);
    for (const plane of world.planes) world.startPlane(plane);
    expect(await comes(world, () => world.planes.every(({ plane }) => plane?.isConfirmed))).toBe(true);
    expect(await comes(world, () => world.workers.every(({ state }) => state?.fence.term))).toBe(true);
    loseDisks(world, world.replicas);
    expect(await comes(world, () => world.replicas.some(votes))).toBe(false);
    expect(world.trace.lines.join('\n')).toContain('this cluster had a leader before');
    for (const { process } of world.workers) process?.kill();
    loseDisks(world, world.replicas);
    expect(await comes(world, () => isWhole(world))).toBe(true);
  },
);

it('crashes and cuts during the first start break no rule of Raft', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const world = newWorld(seed);
    const oracles = new Oracles(world);
    const random = world.random.fork('founding');
    const anyReplica = (): SimReplica => world.replicas[random.below(3)] as SimReplica;
    const passes = (ms: number, isDone = (): boolean => false): Promise<boolean> =>
      world.scheduler.runUntil(world.nowMs + ms, () => (oracles.sample(), isDone()));
    for (let step = 0; step < 6; step++) {
      for (const replica of world.replicas) world.startReplica(replica);
      await passes(4_500 + random.below(2_000));
      if (random.below(2) === 0) anyReplica().process?.kill();
      else world.network.cut(anyReplica().id, anyReplica().id);
    }
    world.network.heal();
    for (const replica of world.replicas) world.startReplica(replica);
    expect(await passes(PATIENCE_MS, () => isWhole(world)), `seed ${seed}`).toBe(true);
    expect(world.violations).toEqual([]);
  }
});

it('an only replica with a damaged log starts no new cluster, and the status names the damage, also after a restart', async () => {
  const world = new World({ ...drawOptions(1), replicas: 1 });
  world.bootstrapIfNew = true;
  const [replica] = world.replicas as [SimReplica];
  world.startReplica(replica);
  expect(await comes(world, () => isWhole(world))).toBe(true);
  replica.process?.kill();
  replica.disk.isRotten = true;
  replica.disk.drive.names.delete('/raft/identity');
  for (let starts = 0; starts < 2; starts++) {
    world.startReplica(replica);
    expect(await comes(world, () => votes(replica))).toBe(false);
    const reply = replica.service?.call('getStatus', { allProblems: true }, false);
    await world.scheduler.runUntil(world.nowMs + 1_000);
    expect((await reply)?.problems[0]).toMatchObject({
      message: 'no leader: the log of r1 is damaged, and was moved to /raft/damaged-1',
      hint: expect.stringMatching(/^restore a backup/),
    });
    replica.process?.kill();
  }
  expect(world.trace.lines.at(-1)).toContain('its log was damaged, and is in /raft/damaged-1');
});
