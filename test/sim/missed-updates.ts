/**
 * A history that random faults seldom produce: a data plane misses some updates, the revision that it knows
 * keeps a sandbox, and the last update cannot start. The clients' usual check of R8 judges it.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { newFunction, type Clients, type Updated } from './clients.ts';
import type { SimDataPlane } from './members.ts';
import type { Nemesis } from './nemesis.ts';
import { shuffled } from './shuffled.ts';
import type { World } from './world.ts';

const UPDATE_MS = 30_000;
const CALL_EVERY_MS = 250;
/** They span a failover. */
const CALLS = 20;

export async function missUpdates(world: World, clients: Clients, nemesis: Nemesis): Promise<void> {
  const random = world.random.fork('missed updates');
  const [plane] = shuffled(world.planes, random);
  if (plane === undefined) return;
  const fn = newFunction('missed');
  const pass = (ms: number): Promise<boolean> => world.scheduler.runUntil(world.nowMs + ms);
  await deploy(world, clients, fn, 'old');
  await pass(1_500);

  const endOutage = beginOutage(world, plane, random);
  for (let left = 1 + random.below(2); left > 0; left--) await deploy(world, clients, fn);
  void clients.update(fn, { kind: 'deploy', percent: 100, cannotStart: true });
  await pass(random.below(500));
  if (random.below(3) === 0) nemesis.inject({ kind: 'crash-leader', salt: random.uint32() });
  endOutage();

  for (let i = 0; i < CALLS && world.violations.length === 0; i++) {
    await pass(CALL_EVERY_MS);
    void clients.call(fn, plane);
  }
}

async function deploy(world: World, clients: Clients, fn: Updated, tag?: string): Promise<void> {
  void clients.update(fn, { kind: 'deploy', percent: 100, tag });
  const isAcknowledged = (): boolean => fn.updates.acknowledged === fn.updates.attempted;
  if (!(await world.scheduler.runUntil(world.nowMs + UPDATE_MS, isAcknowledged)))
    world.violation(`R6: an update of ${fn.updates.name} got no reply in ${UPDATE_MS} ms`);
}

/** The data plane is killed or cut off. @returns the function that brings it back */
function beginOutage(world: World, plane: SimDataPlane, random: Prng): () => void {
  const isKilled = random.below(2) === 0;
  world.tell(`${plane.id} is ${isKilled ? 'killed' : 'cut off'}, and misses updates`);
  if (isKilled) plane.process?.kill();
  for (const { id } of world.replicas) {
    world.network.cut(id, plane.id);
    world.network.cut(plane.id, id);
  }
  return () => {
    world.tell(`${plane.id} is back`);
    world.network.heal();
    world.keepApart(plane.id, 0);
    world.startPlane(plane);
  };
}
