/** The rules for making room, over generated clusters. test/mutants/scaling/room.ts breaks each of them. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { it } from 'vitest';
import { listCandidates } from '../../../src/core/leader/capacity/candidates.ts';
import { makeRoom } from '../../../src/core/leader/capacity/make-room.ts';
import { mayUseReserve } from '../../../src/core/leader/capacity/reserve.ts';
import { chooseVictims, type Victims } from '../../../src/core/leader/capacity/victims.ts';
import type { Placed } from '../../../src/core/leader/nodes.ts';
import { placeInReserve } from '../../../src/core/leader/placing/placing.ts';
import {
  clusters,
  RESERVE_MIB,
  sceneOf,
  TIMEOUT_MS,
  type Cluster,
  type Scene,
  type Tenant,
} from './clusters.ts';

/** @param check returns false if the rule says nothing about this cluster */
async function forAllClusters(check: (cluster: Cluster, scene: Scene) => boolean): Promise<void> {
  let checked = 0;
  const property = fc.property(clusters, (cluster) => {
    if (check(cluster, sceneOf(cluster))) checked++;
  });
  await fc.assert(property, { seed: 1, numRuns: 600 });
  assert.ok(checked >= 50, `only ${checked} clusters were checked`);
}

function forAllVictims(check: (cluster: Cluster, victims: Victims, scene: Scene) => void): Promise<void> {
  return forAllClusters((cluster, scene) => {
    const { s, need } = scene;
    const victims = chooseVictims(s, need, (list) => listCandidates(s, need, list));
    if (victims !== undefined) check(cluster, victims, scene);
    return victims !== undefined;
  });
}

const tenantOf = ({ tenants }: Cluster, { revision }: Placed): Tenant =>
  tenants[revision - 1] ?? assert.fail('no tenant');

const onlyGraceKeeps = ({ use, min }: Tenant): boolean => use === 'long ago' && min === 0;

/** By the generated figures alone. */
function fitsWithout(cluster: Cluster, { pool, request }: Victims, gone: readonly Placed[]): boolean {
  if ('prefix' in pool) return gone.length > 0;
  const left = cluster.workers[Number(pool.id.slice(1))] ?? assert.fail('no worker');
  const here = gone.filter(({ worker }) => worker === pool);
  const freed = (key: 'sizeMiB' | 'cpuMillis'): number =>
    here.reduce((sum, one) => sum + tenantOf(cluster, one)[key], 0);
  const freeMiB = left.freeMiB + freed('sizeMiB') + (request.mayUseReserve === true ? RESERVE_MIB : 0);
  const hasPlace =
    left.slots + here.length > 0 && left.cpuMillis + freed('cpuMillis') >= request.resources.cpuMillis;
  return freeMiB >= (request.sizeMiB ?? 0) && (hasPlace || cluster.kind === 'host');
}

const hasNeedless = (cluster: Cluster, victims: Victims): boolean =>
  victims.sandboxes.some((spared) =>
    fitsWithout(
      cluster,
      victims,
      victims.sandboxes.filter((one) => one !== spared),
    ),
  );

it('a guessed size stops only sandboxes that the grace period alone keeps', async () => {
  await forAllVictims((cluster, victims) => {
    if (victims.sandboxes.every((one) => onlyGraceKeeps(tenantOf(cluster, one)))) return;
    const request = { ...victims.request, sizeMiB: cluster.knownMiB };
    assert.ok(!hasNeedless(cluster, { ...victims, request }));
  });
});

it('a guessed size never refuses or delays a first sandbox for which nothing gives way', async () => {
  await forAllClusters(({ workers, tenants }, { s, taker }) => {
    if (!workers.some(({ slots, cpuMillis }) => slots > 0 && cpuMillis > 0)) return false;
    assert.ok(tenants.some(onlyGraceKeeps) || mayUseReserve(s, taker));
    assert.equal(typeof placeInReserve(s, taker), 'object');
    return true;
  });
});

it('no victim is needless', async () => {
  await forAllVictims((cluster, victims) => assert.ok(!hasNeedless(cluster, victims)));
});

it('nothing stops if the need would still not fit', async () => {
  await forAllVictims((cluster, victims, { need }) => {
    const least = { ...need.request, sizeMiB: cluster.knownMiB, mayUseReserve: true };
    const request = cluster.isEssential ? least : need.request;
    assert.ok(fitsWithout(cluster, { ...victims, request }, victims.sandboxes));
  });
});

it('min is never a victim, however often room is made', async () => {
  await forAllClusters(({ tenants }, { s, need }) => {
    let rounds = 0;
    while (makeRoom(s, need) !== undefined) rounds++;
    for (const { id, placed } of s.revisions.touched()) {
      const ready = [...placed].filter(({ state }) => state === 'ready');
      assert.ok(ready.length >= Math.min(placed.size, tenants[id - 1]?.min ?? 0));
    }
    return rounds > 0;
  });
});

it('a function that is being deployed keeps a sandbox, unless the grace period alone keeps it', async () => {
  await forAllClusters((cluster, { s, need }) => {
    const victims = makeRoom(s, { isDeploying: () => true, ...need });
    for (const victim of victims?.sandboxes ?? []) {
      const siblings = [...(s.revisions.get(victim.revision)?.placed ?? [])];
      assert.ok(onlyGraceKeeps(tenantOf(cluster, victim)) || siblings.some(({ state }) => state === 'ready'));
    }
    return victims !== undefined;
  });
});

it('a victim has its whole time to exit, unless the grace period alone kept it and it has no volume', async () => {
  await forAllClusters((cluster, { s, need }) => {
    const victims = makeRoom(s, need);
    for (const victim of victims?.sandboxes ?? []) {
      const tenant = tenantOf(cluster, victim);
      assert.equal(victim.graceMs, onlyGraceKeeps(tenant) && !tenant.hasVolume ? 1_500 : TIMEOUT_MS);
    }
    return victims !== undefined;
  });
});
