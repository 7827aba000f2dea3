/** Each machine has a cgroup in every hierarchy, which it sees as the root (cgroup_namespaces(7)). */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../e2e/harness.ts';

const CGROUPS = '/sys/fs/cgroup';
const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const isUnified = existsSync(join(CGROUPS, 'cgroup.controllers'));

/** `parent` is the cgroup of this process; in version 2 the root, the only one that may have both processes and children with limits. */
const hierarchies = isUnified
  ? [{ mount: CGROUPS, type: 'cgroup2', parent: CGROUPS }]
  : [...textOf('/proc/self/cgroup').matchAll(/^\d+:(.*?):(.*)$/gm)]
      .map(([, names = '', own = '']) => {
        const mount = join(CGROUPS, names.replace('name=', '') || 'unified');
        return { mount, type: names === '' ? 'cgroup2' : `cgroup -o ${names}`, parent: join(mount, own) };
      })
      .filter(({ parent }) => existsSync(parent));

/** @returns commands that move their shell into the new cgroups */
export function makeCgroups(name: string): string {
  for (const { parent } of hierarchies) {
    mkdirSync(join(parent, name));
    for (const file of ['cpuset.cpus', 'cpuset.mems'].filter((one) => existsSync(join(parent, one))))
      writeFileSync(join(parent, name, file), readFileSync(join(parent, file)));
  }
  return hierarchies.map(({ parent }) => `echo 0 >'${parent}/${name}/cgroup.procs'`).join('\n');
}

/** Commands that mount them below the working directory. */
export function mountCgroups(): string {
  const mounts = hierarchies
    .map(({ mount, type }) => `mkdir -p .${mount}; mount -t ${type} cgroup .${mount}`)
    .join('\n');
  if (isUnified) return mounts;
  return `mount -t tmpfs -o mode=755 tmpfs .${CGROUPS}\n${mounts}\nmount -o remount,ro .${CGROUPS}`;
}

export async function removeCgroups(prefix: string): Promise<void> {
  const cgroups = hierarchies.flatMap(({ parent }) =>
    readdirSync(parent)
      .filter((name) => name.startsWith(prefix))
      .map((name) => join(parent, name)),
  );
  for (const cgroup of cgroups) thaw(cgroup);
  for (const cgroup of cgroups) await remove(cgroup);
}

/** In version 1, a frozen process outlasts SIGKILL. */
function thaw(cgroup: string): void {
  if (!existsSync(join(cgroup, 'freezer.state'))) return;
  writeFileSync(join(cgroup, 'freezer.state'), 'THAWED');
  for (const entry of readdirSync(cgroup, { withFileTypes: true }))
    if (entry.isDirectory()) thaw(join(cgroup, entry.name));
}

async function remove(cgroup: string): Promise<void> {
  await until(`${cgroup} is empty`, () => textOf(join(cgroup, 'cgroup.procs')) === '');
  for (const entry of readdirSync(cgroup, { withFileTypes: true }))
    if (entry.isDirectory()) await remove(join(cgroup, entry.name));
  rmdirSync(cgroup);
}
