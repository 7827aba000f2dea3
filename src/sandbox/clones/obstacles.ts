/**
 * Why a function cannot be cloned: by its specification, or by the state of its loaded process, which is read
 * from /proc.
 */
import { constants, readdirSync, readlinkSync, statSync } from 'node:fs';
import type { SandboxSpec } from '../../core/model/function.ts';
import type { Loaded, Reopened } from '../../runtime/protocol-clones.ts';
import { textOf } from '../../os/kernel-files.ts';
import { looksLikePython } from '../process/commands/python-command.ts';

export const NOT_COVERED =
  'only JavaScript handlers, exported applications and Python web servers can be cloned';

const NODE = /(?:^|\/)(?:node|npm|npx)$/;
/** The main thread, four of V8, four of libuv, and one each for delayed tasks and the inspector's signal. */
const NODE_THREADS = 11;
/** `sl local remote st … inode`, in hexadecimal except for the inode (proc_net(5)). */
const TCP_ROW = /^ *\d+: \w+:(\w{4}) \w+:(\w{4}) (\w\w)(?: +\S+){5} +(\d+)/gm;
const [ESTABLISHED, LISTENING] = ['01', '0A'];
/** A mapping that a fork does not copy (proc_pid_maps(5)). */
const SHARED_MEMORY = /^\S+ rw.s /m;
/** Its bit in `CapEff` (capabilities(7)). */
const CAP_SYS_CHROOT = 1n << 18n;
/** O_PATH, which Node lacks, and the other flags of open(2) that a clone repeats. */
const REOPEN_FLAGS = 0o10_000_000 | constants.O_WRONLY | constants.O_RDWR | constants.O_APPEND;
const NAMED_DRAWERS = 3;
const CLOSE_IT = 'close it in the hook, or open it at the first request';

/** A script may start Python, so an unknown command is tried. */
export function obstacleInSpec({ runtime, command }: SandboxSpec): string | undefined {
  if (runtime === 'image') return `it is an image; ${NOT_COVERED}`;
  return runtime === 'program' && NODE.test(command[0] ?? '')
    ? 'it listens by itself; export the application instead of calling listen()'
    : undefined;
}

export function obstacleInDraws(
  { allowSharedRandomness }: SandboxSpec,
  { drawers }: Loaded,
): string | undefined {
  if (drawers.length === 0 || allowSharedRandomness === true) return undefined;
  const more = drawers.length - NAMED_DRAWERS;
  const names = drawers.slice(0, NAMED_DRAWERS).join(', ') + (more > 0 ? ` and ${more} more` : '');
  return `${names} drew random values during the load, and all clones would share them; draw them at the first request, or accept the risk with allowSharedRandomness=true`;
}

export interface JailedProcess {
  /** As the worker sees it. */
  readonly pid: number;
  readonly parent: number;
  /** Its pid in the jail. */
  readonly inside: number;
  readonly threads: number;
}

/** Leaves out those that have ended, and the OCI runtime, which is outside the jail's PID namespace. */
export function jailedProcesses(pids: readonly number[]): readonly JailedProcess[] {
  return pids.flatMap((pid) => {
    const status = textOf(`/proc/${pid}/status`);
    const inside = /^NSpid:\t\d+.*\t(\d+)$/m.exec(status)?.[1];
    if (inside === undefined) return [];
    const [parent, threads] = [/^PPid:\t(\d+)/m, /^Threads:\t(\d+)/m].map((field) => field.exec(status)?.[1]);
    return { pid, parent: Number(parent), inside: Number(inside), threads: Number(threads) };
  });
}

/**
 * Clones would share a template's connections and shared memory, and lack its threads and its other
 * processes.
 * @param all the processes of its jail
 * @returns the obstacle, or the descriptors that each clone must open again
 */
export function examineTemplate(
  template: JailedProcess,
  all: readonly JailedProcess[],
  { ownFiles, ownThreads }: Loaded,
): string | readonly Reopened[] {
  const foreign = template.threads - ownThreads;
  if (foreign > 0)
    return `it has started ${foreign === 1 ? 'a thread' : `${foreign} threads`}; start threads after the clone begins`;
  const around = new Set<JailedProcess>();
  for (let one: JailedProcess | undefined = template; one !== undefined; one = parentOf(one, all))
    around.add(one);
  if (all.length > around.size) return 'it has started another process; start it after the clone begins';
  if (!canChangeRoot(template.pid))
    return 'it has changed its user or its root directory; do that after the clone begins';
  const reopened: Reopened[] = [];
  for (const fd of readdirSync(`/proc/${template.pid}/fd`).map(Number)) {
    const found = ownFiles.includes(fd) ? undefined : examineFile(template.pid, fd);
    if (typeof found === 'string') return `it has ${found}; ${CLOSE_IT}`;
    if (found !== undefined) reopened.push(found);
  }
  if (SHARED_MEMORY.test(textOf(`/proc/${template.pid}/maps`)))
    return 'it has shared memory, such as a lock of multiprocessing; create it after the clone begins';
  return reopened;
}

function canChangeRoot(pid: number): boolean {
  const [, effective = '0'] = /^CapEff:\t(\w+)/m.exec(textOf(`/proc/${pid}/status`)) ?? [];
  return (BigInt(`0x${effective}`) & CAP_SYS_CHROOT) !== 0n && readlinkSync(`/proc/${pid}/root`) === '/';
}

const parentOf = ({ parent }: JailedProcess, all: readonly JailedProcess[]): JailedProcess | undefined =>
  all.find(({ pid }) => pid === parent);

/** @returns undefined: clones can share it */
function examineFile(pid: number, fd: number): string | Reopened | undefined {
  const targetOf = (one: number): string => readlinkSync(`/proc/${pid}/fd/${one}`);
  const target = targetOf(fd);
  const output = [1, 2].find((one) => targetOf(one) === target);
  if (output !== undefined) return { fd, from: output, flags: constants.O_WRONLY, position: 0 };
  const file = statSync(`/proc/${pid}/fd/${fd}`);
  if (file.isSocket()) return describeSocket(pid, file.ino);
  if (file.isFIFO()) return 'an open pipe';
  if (target.startsWith('anon_inode:')) return `an event loop or a file watcher (${target})`;
  if (!file.isFile() && !file.isDirectory()) return undefined;
  const [, position = '', flags = ''] =
    /^pos:\t(\d+)\nflags:\t(\d+)/.exec(textOf(`/proc/${pid}/fdinfo/${fd}`)) ?? [];
  const mode = Number.parseInt(flags, 8);
  const isDeleted = target.endsWith(' (deleted)');
  const isWritten = (mode & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
  if (isWritten && (isDeleted || (mode & constants.O_APPEND) === 0)) return `${target} open for writing`;
  const reopened = { fd, flags: mode & REOPEN_FLAGS, position: Number(position) };
  return isDeleted ? { from: fd, ...reopened } : reopened;
}

function tcpSockets(pid: number): readonly { local: number; remote: number; state: string; inode: number }[] {
  const rows = (textOf(`/proc/${pid}/net/tcp`) + textOf(`/proc/${pid}/net/tcp6`)).matchAll(TCP_ROW);
  return Array.from(rows, ([, local = '', remote = '', state = '', inode]) => ({
    local: Number.parseInt(local, 16),
    remote: Number.parseInt(remote, 16),
    state,
    inode: Number(inode),
  }));
}

function describeSocket(pid: number, inode: number): string {
  const socket = tcpSockets(pid).find((one) => one.inode === inode);
  if (socket === undefined) return 'an open socket';
  return socket.state === LISTENING
    ? `a server on port ${socket.local}`
    : `an open connection to port ${socket.remote}`;
}

/**
 * A guess from a sandbox that has just booted, for the field `isClonable` of a deployment's reply.
 * @param port on which it serves
 */
export function looksClonable(spec: SandboxSpec, pids: readonly number[], port: number | undefined): boolean {
  const isModule = spec.runtime === 'javascript';
  if (obstacleInSpec(spec) !== undefined || !(isModule || looksLikePython(spec))) return false;
  const all = jailedProcesses(pids);
  if (all.some(({ threads }) => threads > (isModule ? NODE_THREADS : 1))) return false;
  const served = spec.port ?? port;
  return tcpSockets(all[0]?.pid ?? 0).every(({ state, local }) => state !== ESTABLISHED || local === served);
}
