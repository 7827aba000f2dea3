/**
 * Removes the remains of sandboxes whose worker was killed together with its guardian, as the worker's next
 * start would.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../os/clock.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import { CGROUPS } from '../../sandbox/jail/cgroup-home.ts';
import { stopForwarding } from '../../sandbox/jail/network/forwarding.ts';
import { cgroupMembers, removeCgroup } from '../../sandbox/process/memory/cgroup.ts';
import { Guardian, killOne } from '../../sandbox/process/guardian.ts';

const REMOVAL_MS = 5_000;
const RETRY_MS = 20;

/**
 * Mounts, networks and the worker's own firewall table need no sweep: the kernel removes them with the last
 * process.
 */
export async function sweep(stateDir: string, hadJails: boolean): Promise<void> {
  const guardian = new Guardian({ directory: stateDir });
  await guardian.sweepEarlierIncarnations();
  const isOver = guardian.endedIncarnations();
  // The worker may have run in any cgroup.
  const tops = foldersBelow(CGROUPS).filter((folder) =>
    isOver(/\/baton-(?:jails-)?([^/]+)$/.exec(folder)?.[1] ?? ''),
  );
  for (const folder of tops.flatMap((top) => [...foldersBelow(top), top]))
    await holdsWithin(systemClock, () => tryToRemove(folder), { everyMs: RETRY_MS, timeoutMs: REMOVAL_MS });
  await guardian.release();
  // systemd kills the script that does this at a worker's end. It fails if nothing is left to undo.
  const env = { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` };
  if (hadJails) spawnSync('/bin/sh', ['-c', stopForwarding('none')], { env, stdio: 'ignore' });
}

/** A cgroup can be removed only after its processes have exited. */
function tryToRemove(cgroup: string): boolean {
  if (!existsSync(cgroup)) return true;
  for (const pid of cgroupMembers(cgroup)) killOne(pid);
  removeCgroup(cgroup);
  return !existsSync(cgroup);
}

/** Children before their parents. */
function foldersBelow(folder: string): string[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .flatMap(({ name }) => [...foldersBelow(join(folder, name)), join(folder, name)]);
  } catch {
    return [];
  }
}
