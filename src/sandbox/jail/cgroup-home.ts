/**
 * Where a worker makes the cgroups of its jails: below its own, so that the limits of its service or
 * container hold for them too.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { textOf } from '../../os/kernel-files.ts';

export const CGROUPS = '/sys/fs/cgroup';
export const CONTROLLERS = ['memory', 'pids', 'cpu'] as const;
/** Version 2: where the processes of the worker's cgroup go. */
const LEAF = 'baton-worker';
const ATTEMPTS = 10;

/** Those of version 1, as `cpu,cpuacct` (cgroups(7)); empty: the host has version 2. */
export function hierarchies(): readonly string[] {
  const all: readonly string[] = textOf('/proc/self/cgroup').match(/(?<=^\d+:)[a-z_,]+(?=:)/gm) ?? [];
  return all.some((names) => names.includes('memory')) ? all : [];
}

const isUnifiedMounted = (): boolean => existsSync(join(CGROUPS, 'cgroup.controllers'));

/**
 * Commands for the keeper. In version 1 the worker's path differs between hierarchies, and a bundle has only
 * one: so each is mounted with the worker's cgroup as its root (cgroup_namespaces(7)). So is version 2 where
 * `ip netns exec` has left none.
 */
export function mountCgroups(): string {
  if (isUnifiedMounted()) return 'true';
  const mounts = hierarchies().flatMap((names) => [
    `mkdir ${names} && mount -t cgroup -o ${names} cgroup ${names}`,
    ...(names.includes(',') ? names.split(',').map((name) => `ln -s ${names} ${name}`) : []),
  ]);
  if (mounts.length === 0) return `unshare --cgroup mount -t cgroup2 cgroup2 ${CGROUPS}`;
  return `umount -l ${CGROUPS} 2>/dev/null
mount -t tmpfs -o mode=755 baton ${CGROUPS} && unshare --cgroup sh -c 'cd ${CGROUPS} && ${mounts.join(' && ')}'`;
}

/**
 * The path among the keeper's mounts. A cgroup of version 2 that has other programs and no limit, as that of
 * a login, is left alone: jails go beside it. Call it before starting processes.
 */
export function findHome(): string {
  if (!isUnifiedMounted()) return '/';
  const [, own = '/'] = /^0::(.*)$/m.exec(textOf('/proc/self/cgroup')) ?? [];
  const folder = join(CGROUPS, own);
  const members = membersOf(folder);
  const isOurs =
    members.length === 1 || members.includes('1') || /^\d/.test(textOf(join(folder, 'memory.max')));
  return isOurs && basename(own) !== LEAF ? own : dirname(own);
}

/**
 * Version 2: lets the children of a cgroup have limits. Except for the host's root, it may then have no
 * process of its own (https://docs.kernel.org/admin-guide/cgroup-v2.html#no-internal-process-constraint).
 */
export function delegate(folder: string): void {
  const available = textOf(join(folder, 'cgroup.controllers')).split(/\s/);
  const wanted = CONTROLLERS.filter((name) => available.includes(name)).map((name) => `+${name}`);
  const isRoot = !existsSync(join(folder, 'cgroup.type'));
  for (let attempt = 1; ; attempt++) {
    try {
      for (const pid of isRoot ? [] : membersOf(folder)) {
        mkdirSync(join(folder, LEAF), { recursive: true });
        writeFileSync(join(folder, LEAF, 'cgroup.procs'), pid);
      }
      return writeFileSync(join(folder, 'cgroup.subtree_control'), wanted.join(' '));
    } catch (error) {
      // A process has ended or begun meanwhile.
      if (attempt === ATTEMPTS) throw error;
    }
  }
}

function membersOf(folder: string): readonly string[] {
  return textOf(join(folder, 'cgroup.procs')).split('\n').filter(Boolean);
}
