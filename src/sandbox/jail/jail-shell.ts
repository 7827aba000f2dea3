/**
 * The shell that mounts a jail's file system and later becomes its OCI runtime. Each program that it runs adds 1 to 2 ms of CPU to a start,
 * so the worker itself does all that Node has a call for.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, closeSync, constants, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { JAIL_USERS } from './jail-users.ts';
import { quoted, type Keeper } from './keeper.ts';
import type { OciRuntime } from './oci-runtime.ts';

/** The mount point of the function's files, in the bundle's `app`. */
export const FILES = 'files';

const MOUNTED = 'mounted';
const DIRECTORIES = [
  { name: 'tmp', mode: 0o1777, owner: JAIL_USERS.first },
  { name: 'shm', mode: 0o1777, owner: JAIL_USERS.first },
  { name: 'upper', mode: 0o755, owner: JAIL_USERS.first },
  { name: 'work', mode: 0o755, owner: 0 },
  { name: 'app', mode: 0o755, owner: 0 },
  { name: join('app', FILES), mode: 0o755, owner: 0 },
] as const;

interface ShellSite {
  readonly keeper: Keeper;
  readonly runtime: OciRuntime;
  readonly mark: Readonly<Record<string, string>>;
}

/**
 * The shell runs in the jail's network, because a sysfs shows the network of the process that mounts it. gVisor needs no sysfs, and its
 * control socket must stay outside that network.
 * @param folder the jail's bundle, among the keeper's mounts
 * @param network the path of its network namespace
 * @returns the shell, which reads further commands from stdin
 */
export async function openShell(site: ShellSite, folder: string, network: string): Promise<ChildProcess> {
  const { keeper, runtime, mark } = site;
  const [file = '', ...args] = keeper.enter(['/bin/sh'], runtime.isGvisor ? undefined : network);
  const env = { PATH: keeper.path, ...mark };
  const shell = spawn(file, args, { cwd: '/', env, stdio: ['pipe', 'pipe', 'pipe', 'pipe'], detached: true });
  await once(shell, 'spawn');
  shell.stdin.on('error', () => undefined).write(mountScript(folder, !runtime.isGvisor));
  try {
    const [output, errors] = await Promise.all([text(shell.stdout), text(shell.stderr)]);
    if (output !== MOUNTED) throw new BatonError('io', errors.split('\n', 1)[0] || 'the jail’s shell exited');
    const outside = keeper.fromOutside(folder);
    makeFiles(outside);
    return Object.assign(shell, {
      stdout: readerOf(join(outside, 'out')),
      stderr: readerOf(join(outside, 'err')),
    });
  } catch (error) {
    shell.stdin.end();
    throw error;
  }
}

/**
 * Links in `run` lead nowhere: data planes connect to a socket there, and would follow a link in its place to any socket of the host.
 *
 * The output moves to named pipes. Many programs open /dev/stdout, which the kernel refuses where it is a socket (ENXIO of open(2)), as
 * Node's own pipes are. Opening them for reading too keeps the shell from blocking until the worker has opened them (fifo(7)).
 */
function mountScript(folder: string, hasSysfs: boolean): string {
  const at = (name: string): string => quoted(join(folder, name));
  const mount = (type: string, options: string, name: string): string =>
    `mount -cin -t ${type} -o X-mount.mkdir,${options} ${type === 'sysfs' ? type : 'baton'} ${at(name)}`;
  const { first } = JAIL_USERS;
  const steps = [
    mount('tmpfs', `mode=711,size=${limits.jailWritableMiB}m`, '.'),
    mount('tmpfs', `mode=755,size=1m,nosymfollow,uid=${first},gid=${first}`, 'run'),
    ...(hasSysfs ? [mount('sysfs', 'ro,nosuid,nodev,noexec', 'sys')] : []),
    `mkfifo -m 666 ${at('out')} ${at('err')}`,
  ];
  return `{ ${steps.join(' && ')}; } </dev/null >&2 || exit
printf ${MOUNTED}
exec 5<>${at('out')} 6<>${at('err')} >${at('out')} 2>${at('err')} 5<&- 6<&-
`;
}

/** The modes do not depend on the worker's umask. */
function makeFiles(folder: string): void {
  for (const { name, mode, owner } of DIRECTORIES) {
    mkdirSync(join(folder, name));
    chownSync(join(folder, name), owner, owner);
    chmodSync(join(folder, name), mode);
  }
  writeFileSync(join(folder, 'in'), '');
  chmodSync(join(folder, 'in'), 0o644);
}

function readerOf(pipe: string): Socket {
  const fd = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  const reader = new Socket({ fd, readable: true, writable: false });
  // A reader gets no end of file until it has seen a writer, and the shell may have been killed already.
  closeSync(openSync(pipe, 'w'));
  return reader;
}
