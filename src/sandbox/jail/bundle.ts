/** The configuration of one jail, for an OCI runtime (https://github.com/opencontainers/runtime-spec/blob/main/config.md). */
import { readFileSync } from 'node:fs';
import { limits } from '../../lib/limits.ts';
import { seccomp } from './seccomp.ts';
import { JAIL_USERS } from './jail-users.ts';

/** Where memory runs out, the kernel kills sandboxes before anything else (proc_pid_oom_score_adj(5)). */
const KILLED_FIRST = 1_000;

export interface JailedProcess {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  readonly user?: { readonly uid: number; readonly gid: number; readonly groups: readonly number[] };
}

export interface Surroundings {
  /** The root file system. It is not written to unless it is the sandbox's own. */
  readonly root: string;
  readonly isRootWritable: boolean;
  /** Directories of the host by their place inside. What is mounted on them later appears inside, too. */
  readonly shared: Readonly<Record<string, string>>;
  readonly network: string;
  readonly cgroup: string;
  /** Debian's runsc cannot join a network from a user namespace. Its own kernel keeps the users, under the numbers that the host has. */
  readonly isGvisor: boolean;
}

const NOBODY_GAINS = { bounding: [], effective: [], inheritable: [], permitted: [], ambient: [] };

/** The hard limit, by proc_pid_limits(5). */
function openFilesOfThisProcess(): number {
  const [, hard = ''] = /^Max open files +\S+ +(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
  return hard === 'unlimited' ? Number.POSITIVE_INFINITY : Number(hard) || 1_024;
}

export function bundleOf(process: JailedProcess, around: Surroundings): Readonly<Record<string, unknown>> {
  const openFiles = Math.min(limits.jailOpenFiles, openFilesOfThisProcess());
  const { uid, gid, groups } = process.user ?? { uid: 0, gid: 0, groups: [] };
  const ids = [{ containerID: 0, hostID: JAIL_USERS.first, size: JAIL_USERS.count }];
  const first = around.isGvisor ? JAIL_USERS.first : 0;
  return {
    ociVersion: '1.0.2',
    process: {
      user: { uid: first + uid, gid: first + gid, additionalGids: groups.map((group) => first + group) },
      args: process.args,
      env: Object.entries(process.env).map(([name, value]) => `${name}=${value}`),
      cwd: process.cwd,
      capabilities: NOBODY_GAINS,
      oomScoreAdj: KILLED_FIRST,
      noNewPrivileges: true,
      rlimits: [{ type: 'RLIMIT_NOFILE', hard: openFiles, soft: openFiles }],
    },
    root: { path: around.root, readonly: !around.isRootWritable },
    hostname: 'sandbox',
    mounts: [
      { destination: '/proc', type: 'proc', source: 'proc', options: ['nosuid', 'noexec', 'nodev'] },
      temporary('/dev', 'mode=755', 'size=64k', 'noexec'),
      {
        destination: '/dev/pts',
        type: 'devpts',
        source: 'devpts',
        options: ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620'],
      },
      ...Object.entries(around.shared).map(([destination, source]) => ({
        destination,
        type: 'bind',
        source,
        options: ['rbind', 'rslave', 'nosuid', 'nodev'],
      })),
    ],
    linux: {
      namespaces: [
        { type: 'pid' },
        { type: 'mount' },
        { type: 'ipc' },
        { type: 'uts' },
        ...(around.isGvisor ? [] : [{ type: 'user' }, { type: 'cgroup' }]),
        { type: 'network', path: around.network },
      ],
      ...(!around.isGvisor && { uidMappings: ids, gidMappings: ids }),
      cgroupsPath: around.cgroup,
      rootfsPropagation: 'rslave',
      seccomp,
      maskedPaths: ['/proc/kcore', '/proc/keys', '/proc/timer_list', '/proc/sched_debug', '/proc/acpi'],
      readonlyPaths: ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'],
    },
  };
}

function temporary(destination: string, ...options: readonly string[]): Readonly<Record<string, unknown>> {
  return { destination, type: 'tmpfs', source: 'tmpfs', options: ['nosuid', ...options] };
}
