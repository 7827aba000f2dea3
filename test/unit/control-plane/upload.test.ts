/**
 * An upload through a follower, on three simulated replicas of the production role, whose leader is stopped
 * meanwhile.
 */
import { afterEach, expect, it, vi } from 'vitest';
import { digest } from '../../../src/lib/ids.ts';
import { drawOptions } from '../../sim/options.ts';
import { SimArtifactPeers } from '../../sim/sim-artifacts.ts';
import { World } from '../../sim/world.ts';

const ARTIFACT = digest('a'.repeat(64));

async function* content(): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(new Uint8Array(1));
}

afterEach(() => vi.restoreAllMocks());

it('is replicated by whoever leads next, as soon as somebody does', async () => {
  const world = new World({ ...drawOptions(1), replicas: 3, workers: 0, dataPlanes: 0 });
  await world.bootstrap();
  for (const replica of world.replicas) world.startReplica(replica);
  await world.scheduler.runUntil(20_000, () => world.leader() !== undefined);
  const old = world.leader();
  const follower = world.replicas.find((replica) => replica !== old);
  if (old === undefined || follower?.controlPlane === undefined) throw new Error('nobody leads');

  const asked: string[] = [];
  vi.spyOn(SimArtifactPeers.prototype, 'askToReplicate').mockImplementation((leaderHttp) => {
    asked.push(leaderHttp);
    return leaderHttp === `http://${old.id}` ? new Promise(() => undefined) : Promise.resolve();
  });
  old.process?.pause();
  let isStored = false;
  void follower.controlPlane.uploadArtifact(content(), ARTIFACT).then(() => (isStored = true));

  expect(await world.scheduler.runUntil(world.nowMs + 5_000, () => isStored)).toBe(true);
  expect(asked[0]).toBe(`http://${old.id}`);
});
