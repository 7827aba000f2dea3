/** Removes the remains of sandboxes whose worker was killed together with its guardian, as the worker's next start would. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { CGROUPS } from '../../sandbox/jail/cgroup-home.ts';
import { cgroupMembers, removeCgroup } from '../../sandbox/process/cgroup.ts';
import { Guardian, killOne } from '../../sandbox/process/guardian.ts';

const ATTEMPTS = 100;
const RETRY_MS = 20;

/** Mounts, networks and firewall tables of jails need no sweep: the kernel removes them with the last process. */
export async function sweep(stateDir: string): Promise<void> {
  const guardian = new Guardian({ directory: stateDir });
  await guardian.sweepEarlierIncarnations();
  const isOver = guardian.endedIncarnations();
  // The worker may have run in any cgroup.
  const tops = foldersBelow(CGROUPS).filter((folder) =>
    isOver(/\/baton-(?:jails-)?([^/]+)$/.exec(folder)?.[1] ?? ''),
  );
  for (const folder of tops.flatMap((top) => [...foldersBelow(top), top]))
    for (let attempt = 0; attempt < ATTEMPTS && existsSync(folder); attempt++) {
      for (const pid of cgroupMembers(folder)) killOne(pid);
      removeCgroup(folder);
      if (existsSync(folder)) await delay(RETRY_MS);
    }
  await guardian.release();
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
