/** Situations that no seed checks: an operator's mistake can be corrected, and a change fails no upload. */
import { expect, it } from 'vitest';
import type { ControlPlane } from '../../../src/control-plane/control-plane.ts';
import { votersOf } from '../../../src/core/raft/membership.ts';
import { digest, replicaId } from '../../../src/lib/ids.ts';
import type { SimReplica } from '../members.ts';
import { drawOptions } from '../options.ts';
import { World } from '../world.ts';

async function until(world: World, condition: () => boolean): Promise<void> {
  await world.scheduler.runUntil(world.nowMs + 30_000, condition);
  expect(condition()).toBe(true);
}

/** A cluster of r1, and r2 that is started and not added. */
async function oneAndNew(): Promise<{ world: World; leader: ControlPlane }> {
  const world = new World({ ...drawOptions(1), replicas: 1 });
  await world.bootstrap();
  world.addReplica(['r1']);
  for (const replica of world.replicas) world.startReplica(replica);
  await until(world, () => world.leader() !== undefined);
  return { world, leader: world.leader()?.controlPlane as ControlPlane };
}

const add = ({ replicas }: ControlPlane, http: string): void =>
  void replicas.add({ id: replicaId('r2'), grpc: 'r2:1', http });
const voters = (leader: ControlPlane): string[] => votersOf(leader.raft().committedMembership);

it('a directory of an earlier release keeps only a list of members under which it had a leader', async () => {
  const world = new World({ ...drawOptions(1), replicas: 3 });
  const entries = [{ index: 1, term: 1, data: new Uint8Array(0) }];
  await world.bootstrap({ hardState: { term: 1, vote: '', commit: 1 }, entries, snapshot: undefined });
  const r3 = world.replicas[2] as SimReplica;
  const leaderUnder = async (...listed: string[]): Promise<string | undefined> => {
    r3.process?.kill();
    r3.listed = listed;
    for (const replica of world.replicas) world.startReplica(replica);
    await world.scheduler.runUntil(world.nowMs + 5_000);
    return r3.controlPlane?.raft().leader;
  };
  expect(await leaderUnder('r1', 'r2', 'r3', 'r4')).toBe('');
  expect(await leaderUnder('r1', 'r2', 'r3')).toMatch(/^r/);
  expect(await leaderUnder('r1', 'r2', 'r3', 'r4')).toMatch(/^r/);
  expect(world.violations).toEqual([]);
});

it('a replica that was added under another address gets its vote after the address is corrected', async () => {
  const { world, leader } = await oneAndNew();
  add(leader, 'alias');
  await world.scheduler.runUntil(world.nowMs + 5_000);
  expect(world.replicas[1]?.controlPlane?.raft()).toMatchObject({ leader: 'r1', voter: false });
  add(leader, 'r2');
  await until(world, () => voters(leader).includes('r2'));
  expect(world.violations).toEqual([]);
});

it('uploads do not depend on a learner whose HTTP port is blocked', async () => {
  const { world, leader } = await oneAndNew();
  const needed = new Set<string>();
  world.reaches = (_from, to) => {
    if (to === 'r2') for (const id of leader.replicas.electorates().flat()) needed.add(id);
    return to !== 'r2';
  };
  add(leader, 'r2');
  await until(world, () =>
    leader.replicas.waitsFor(replicaId('r2')).includes('cannot list the artifacts of r2'),
  );
  expect([...needed]).toEqual(['r1']);
});

it('an upload succeeds while the removal of the second replica is not committed', async () => {
  const { world, leader } = await oneAndNew();
  add(leader, 'r2');
  await until(world, () => voters(leader).includes('r2'));
  void leader.replicas.remove(replicaId('r2'));
  await until(world, () => leader.members.length === 1);
  expect(voters(leader)).toEqual(['r1', 'r2']);
  const artifact = digest('1'.repeat(64));
  world.replicas[0]?.disk.artifacts.set(artifact, { digest: artifact, bytes: 1 });
  const upload = leader.replicateArtifact(artifact, leader.self.http).then(() => 'stored', String);
  await world.scheduler.runUntil(world.nowMs + 5_000);
  expect(await upload).toBe('stored');
});
