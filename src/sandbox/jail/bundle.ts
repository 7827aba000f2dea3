/**
 * The configuration of one jail, for an OCI runtime
 * (https://github.com/opencontainers/runtime-spec/blob/main/config.md).
 */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { TerminalSize } from '../../core/model/task.ts';
import { limits } from '../../lib/limits.ts';
import { CGROUPS } from './cgroup-home.ts';
import { seccomp } from './seccomp.ts';
import { KILLED_FIRST } from '../../core/worker/kill-score.ts';
import { JAIL_USERS } from './jail-users.ts';

export interface JailedProcess {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** The runtime creates a terminal inside, and connects it to its own. */
  readonly terminal?: TerminalSize | undefined;
  readonly user?: { readonly uid: number; readonly gid: number; readonly groups: readonly number[] };
}

export interface VolumeBind {
  readonly destination: string;
  readonly source: string;
  readonly isReadOnly: boolean;
}

export const HOST_NETWORK = 'host';
export const NO_NETWORK = 'none';

export interface Surroundings {
  readonly root: string;
  /**
   * The root is the sandbox's own, an image: it is writable, and its set-user-ID files and file capabilities
   * apply.
   */
  readonly isRootWritable: boolean;
  /** Directories of the host by their place inside. What is mounted on them later appears inside, too. */
  readonly shared: Readonly<Record<string, string>>;
  readonly volumes?: readonly VolumeBind[] | undefined;
  /** Files of the host's /proc that it may read, by their place inside. */
  readonly kernelFiles?: Readonly<Record<string, string>>;
  /** A sysfs. The runtime cannot mount one, because the jail's user namespace does not own the network. */
  readonly sys?: string;
  /**
   * A file that replaces the address of `eth0` there. crun 1.8 would drop a mount that is already below
   * `sys`.
   */
  readonly mac?: string;
  /** The path of a network namespace, `HOST_NETWORK` or `NO_NETWORK`. */
  readonly network: string;
  /** Default: `sandbox`, which programs such as Chromium store in their profiles. */
  readonly hostname?: string;
  readonly cgroup: string;
  /**
   * Debian's runsc does not start in a user namespace. Its own kernel keeps the users, under the numbers that
   * the host has.
   */
  readonly isGvisor: boolean;
}

/**
 * Docker's defaults (moby, oci/defaults.go). They apply only to what the jail's user namespace owns
 * (user_namespaces(7)). The network namespace and the host's files belong to the host, so root in a jail can
 * open no raw socket, create no device and read no private file. NET_RAW and MKNOD are listed because the
 * kernel refuses to execute a file that has a capability outside the bounding set.
 */
const CAPABILITIES = `AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW
  SETFCAP SETGID SETPCAP SETUID SYS_CHROOT`
  .split(/\s+/)
  .map((name) => `CAP_${name}`);

const MASKED = [
  ...['acpi', 'asound', 'kcore', 'keys', 'latency_stats', 'sched_debug', 'scsi', 'timer_list'].map(
    (name) => `/proc/${name}`,
  ),
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
];

/** The hard limit, by proc_pid_limits(5). */
function openFilesOfThisProcess(): number {
  const [, hard = ''] = /^Max open files +\S+ +(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
  return hard === 'unlimited' ? Number.POSITIVE_INFINITY : Number(hard) || 1_024;
}

let openFiles: number | undefined;

export function bundleOf(process: JailedProcess, around: Surroundings): Readonly<Record<string, unknown>> {
  openFiles ??= Math.min(limits.jailOpenFiles, openFilesOfThisProcess());
  const { uid, gid, groups } = process.user ?? { uid: 0, gid: 0, groups: [] };
  const { terminal } = process;
  const ids = [{ containerID: 0, hostID: JAIL_USERS.first, size: JAIL_USERS.count }];
  const first = around.isGvisor ? JAIL_USERS.first : 0;
  // Without a user namespace, capabilities would apply to the host's files.
  const bounding = around.isGvisor ? [] : CAPABILITIES;
  const granted = uid === 0 ? bounding : [];
  return {
    ociVersion: '1.0.2',
    process: {
      user: { uid: first + uid, gid: first + gid, additionalGids: groups.map((group) => first + group) },
      args: process.args,
      env: Object.entries(process.env).map(([name, value]) => `${name}=${value}`),
      cwd: process.cwd,
      ...(terminal && { terminal: true, consoleSize: { width: terminal.columns, height: terminal.rows } }),
      capabilities: { bounding, effective: granted, permitted: granted, inheritable: [], ambient: [] },
      oomScoreAdj: KILLED_FIRST,
      noNewPrivileges: around.isGvisor || !around.isRootWritable,
      rlimits: [{ type: 'RLIMIT_NOFILE', hard: openFiles, soft: openFiles }],
    },
    root: { path: around.root, readonly: !around.isRootWritable },
    hostname: around.hostname ?? 'sandbox',
    mounts: mountsOf(around),
    linux: {
      namespaces: [
        { type: 'pid' },
        { type: 'mount' },
        { type: 'ipc' },
        { type: 'uts' },
        ...(around.isGvisor ? [] : [{ type: 'user' }, { type: 'cgroup' }]),
        ...networkOf(around),
      ],
      ...(!around.isGvisor && { uidMappings: ids, gidMappings: ids }),
      cgroupsPath: around.cgroup,
      rootfsPropagation: 'rslave',
      seccomp,
      maskedPaths: MASKED,
      readonlyPaths: ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'],
    },
  };
}

/** Without a path, the runtime creates an empty namespace. */
function networkOf({ network }: Surroundings): readonly object[] {
  if (network === HOST_NETWORK) return [];
  return [{ type: 'network', ...(network !== NO_NETWORK && { path: network }) }];
}

function mountsOf({
  shared,
  volumes = [],
  kernelFiles = {},
  sys,
  mac,
  isGvisor,
}: Surroundings): readonly object[] {
  const terminals = ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620'];
  // Version 1 has a directory for each controller, which a sysfs has no place for.
  const hasControllers = Object.keys(shared).some((place) => dirname(place) === CGROUPS);
  return [
    { destination: '/proc', type: 'proc', source: 'proc', options: ['nosuid', 'noexec', 'nodev'] },
    temporary('/dev', 'mode=755', 'size=64k', 'noexec'),
    { destination: '/dev/pts', type: 'devpts', source: 'devpts', options: terminals },
    // gVisor has a /sys of its own.
    ...(sys === undefined || isGvisor ? [] : [bound('/sys', sys, 'ro', 'noexec')]),
    ...(mac === undefined || isGvisor ? [] : [bound('/sys/devices/virtual/net/eth0/address', mac, 'ro')]),
    ...(hasControllers ? [temporary(CGROUPS, 'mode=755', 'size=4k', 'noexec')] : []),
    ...Object.entries(shared).map(([destination, source]) => bound(destination, source)),
    ...Object.entries(kernelFiles).map(([destination, source]) => bound(destination, source, 'ro', 'noexec')),
    ...volumes.map(({ destination, source, isReadOnly }) =>
      bound(destination, source, isReadOnly ? 'ro' : 'rw'),
    ),
  ];
}

function bound(destination: string, source: string, ...options: readonly string[]): object {
  return { destination, type: 'bind', source, options: ['rbind', 'rslave', 'nosuid', 'nodev', ...options] };
}

function temporary(destination: string, ...options: readonly string[]): Readonly<Record<string, unknown>> {
  return { destination, type: 'tmpfs', source: 'tmpfs', options: ['nosuid', ...options] };
}
