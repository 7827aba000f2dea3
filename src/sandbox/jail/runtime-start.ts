/**
 * Starts an OCI runtime with its bundle's configuration (docs/internals/adr/0027-one-jail-for-everything.md).
 * With cgroup v2, the runtime starts in the worker's cgroup, and waits for the configuration while the worker
 * moves it. The configuration is written only after the move, so a runtime that stops waiting finds an empty
 * file, and creates no jail.
 */
import { closeSync, writeFileSync } from 'node:fs';
import { moveToCgroup } from '../process/memory/cgroup.ts';
import { childrenOf, send } from '../process/inspection/proc.ts';
import type { Keeper } from './keeper.ts';
import { createLeased } from './kernel/lease.ts';
import { RuntimeProcess } from './kernel/runtime-process.ts';
import type { SpawnPlan } from './kernel/spawn.ts';

export interface BundleConfig {
  /** Its config.json, as this process reaches it. */
  readonly file: string;
  readonly text: string;
}

export async function startRuntime(
  keeper: Keeper,
  plan: SpawnPlan,
  { file, text }: BundleConfig,
): Promise<RuntimeProcess> {
  const folder = plan.cgroup !== undefined && 'folder' in plan.cgroup ? plan.cgroup.folder : undefined;
  const leased = folder === undefined ? undefined : createLeased(file);
  if (folder === undefined || leased === undefined) {
    writeFileSync(file, text);
    return new RuntimeProcess(await keeper.call('spawnRuntime', plan));
  }
  try {
    const spawned = await keeper.call('spawnRuntime', { ...plan, cgroup: undefined });
    try {
      // It is not reaped yet, so no other process can have its id.
      await moveTree(spawned.pid, keeper.fromOutside(folder));
      writeFileSync(leased, text);
    } catch (error) {
      send(-spawned.pid, 'SIGKILL');
      await new RuntimeProcess(spawned).ended;
      throw error;
    }
    return new RuntimeProcess(spawned);
  } finally {
    closeSync(leased);
  }
}

/** The configured runtime may be a script that has started the real one already (proc_tid_children(5)). */
async function moveTree(pid: number, folder: string): Promise<void> {
  try {
    await moveToCgroup(pid, folder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
  for (const child of childrenOf(pid)) await moveTree(child, folder);
}
