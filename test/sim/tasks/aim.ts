/**
 * Faults in the milliseconds between the creation of a sandbox, its claim and its `begin`, which a random
 * schedule rarely hits.
 */
import type { Nemesis } from '../nemesis.ts';
import type { FaultKind } from '../options.ts';
import type { World } from '../world.ts';

const KINDS: readonly FaultKind[] = ['crash-leader', 'crash-leader', 'pause-leader', 'leader-disconnect'];

export function aimFaults(world: World, nemesis: Nemesis): void {
  const random = world.random.fork('aim');
  world.onDetail = (worker, { sandbox }, message) => {
    if (message !== 'starting sandbox' || !/-(run|release)-/.test(String(sandbox))) return;
    if (random.below(5) > 0) return;
    const kind = KINDS[random.below(KINDS.length)] ?? 'crash-leader';
    const [salt, isWithWorker] = [random.uint32(), random.below(3) === 0];
    world.scheduler.after(random.float() * 25, () => {
      if (!nemesis.running) return;
      nemesis.inject({ kind, salt });
      if (isWithWorker) disconnect(world, worker, 3_000 + random.below(4_000));
    });
  };
}

/** The next leader ends its reconstruction without this worker. */
function disconnect(world: World, id: string, forMs: number): void {
  const process = world.workers.find((worker) => worker.id === id)?.process;
  if (process?.alive !== true) return;
  world.tell(`${id} loses its bus`);
  world.keepApart(id, forMs);
  world.network.disconnect(process, forMs);
}
