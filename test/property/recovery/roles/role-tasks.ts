/** The runs, release commands and processes of test/sim/tasks, beside the steps of a history. */
import { limits } from '../../../../src/lib/limits.ts';
import { ARTIFACT } from '../../../sim/clients.ts';
import { TaskWorkload } from '../../../sim/tasks/workload.ts';
import type { RoleCluster } from './role-cluster.ts';

/** A sandbox that no leader has claimed ends after `runClientMs`. */
const REST_MS = 2 * limits.runClientMs;
const STEP_MS = 200;

export async function startTasks(cluster: RoleCluster): Promise<TaskWorkload> {
  const { world } = cluster;
  for (const { disk } of world.replicas) disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
  // A history may cut a worker off for any time.
  const tasks = new TaskWorkload(world, () => true);
  tasks.start();
  await untilNothing(cluster, () =>
    tasks.counts['process'] === undefined ? 'no process starts' : undefined,
  );
  return tasks;
}

/**
 * Ends the faults. The processes must reach their count, and end with their function.
 * @throws Error with the promise that is broken
 */
export async function finishTasks(cluster: RoleCluster, tasks: TaskWorkload): Promise<void> {
  cluster.endFaults();
  tasks.stop();
  await untilNothing(cluster, () => tasks.unsettled());
  void tasks.remove();
  await untilNothing(cluster, () => {
    const left = cluster.world.workers
      .flatMap(({ worker }) => worker?.sandboxes ?? [])
      .find(({ task }) => task);
    return left && `${left.id} outlives its function`;
  });
}

async function untilNothing(cluster: RoleCluster, wrong: () => string | undefined): Promise<void> {
  const untilMs = cluster.nowMs + REST_MS;
  while (wrong() !== undefined && cluster.nowMs < untilMs) await cluster.run(STEP_MS);
  const left = wrong();
  if (left !== undefined) throw new Error(left);
}
