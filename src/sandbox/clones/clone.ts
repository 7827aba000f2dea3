/**
 * One fork of a template: its process, which is not a child of the worker, and its place, which is a cgroup
 * and a root directory in the template's jail.
 */
import { EventEmitter } from 'node:events';
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants as system } from 'node:os';
import { FULL_HOST, memoryKill, processExit, type DescribedExit } from '../../core/model/messages/exit.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Reopened } from '../../runtime/protocol-clones.ts';
import type { WrittenFiles } from '../process/inspection/written-files.ts';
import { connectedPorts, type PortUse } from '../process/inspection/connected-ports.ts';
import type { OomKiller } from '../process/memory/oom-killer.ts';
import type { Enclosure, SandboxProcess } from '../process/place.ts';
import { textOf } from '../../os/kernel-files.ts';
import { stopGroup } from '../process/stopping.ts';
import type { CloneAddress, CloneGroup } from './site.ts';
import type { ChildSignals } from '../process/child-signals.ts';

/** Of /proc/PID/stat, counted from the state, which follows the name (proc_pid_stat(5)). */
const EXIT_STATUS_FIELD = 49;

export interface CloneParts {
  readonly pid: number;
  /** As in the message `forked`. */
  readonly pipes: readonly number[];
  readonly group: CloneGroup;
  readonly address: CloneAddress;
  /** As the jail sees it. */
  readonly root: string;
  readonly reopened: readonly Reopened[];
  readonly memoryLimitMiB: number;
  readonly written: WrittenFiles;
  /** Called once, when its cgroup is removed. */
  readonly onClosed: () => Promise<void>;
}

export class Clone extends EventEmitter implements SandboxProcess, Enclosure {
  readonly pid: number;
  readonly address: CloneAddress;
  readonly root: string;
  readonly reopened: readonly Reopened[];
  readonly stdio: readonly Socket[];
  readonly stdout: Socket;
  readonly stderr: Socket;
  readonly commands: Socket;
  /** Only the clone's first process holds the other end, so this closes when that exits. */
  readonly replies: Socket;
  readonly written: WrittenFiles;
  exitCode: number | null = null;
  signalCode: NodeJS.Signals | null = null;
  readonly #parts: CloneParts;
  #wasKilled = false;
  #hasExited = false;
  #isClosed = false;

  /** @throws if the process has ended, or its descriptors are not pipes */
  constructor(parts: CloneParts) {
    super();
    this.#parts = parts;
    this.pid = parts.pid;
    this.address = parts.address;
    this.root = parts.root;
    this.reopened = parts.reopened;
    this.written = parts.written;
    [this.stdout, this.stderr, this.commands, this.replies] = openPipes(parts);
    this.stdio = [this.commands, this.stdout, this.stderr, this.replies];
    this.replies.once('close', () => this.#onExit());
  }

  get workerPort(): number | undefined {
    return this.address.workerPort;
  }

  /** The template keeps it as a zombie until {@link close}. If the template has ended, its status is lost. */
  #onExit(): void {
    if (this.#hasExited) return;
    this.#hasExited = true;
    const status = Number(this.#stat()[EXIT_STATUS_FIELD]);
    const signal = Object.entries(system.signals).find(([, number]) => number === (status & 0x7f));
    if (signal !== undefined) this.signalCode = signal[0] as NodeJS.Signals;
    else this.exitCode = Number.isNaN(status) ? -1 : status >> 8;
    this.emit('exit', this.exitCode, this.signalCode);
  }

  #stat(): readonly string[] {
    const stat = textOf(`/proc/${this.pid}/stat`);
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  }

  async useOf(port: number): Promise<PortUse | undefined> {
    return (await connectedPorts(`/proc/${this.pid}`)).get(port);
  }

  freeze(): Promise<void> {
    this.#parts.group.freeze();
    return Promise.resolve();
  }

  thaw(): void {
    this.#parts.group.thaw();
  }

  signal(signal: NodeJS.Signals, children?: ChildSignals): void {
    if (this.#hasExited) return;
    this.thaw();
    if (signal !== 'SIGKILL') return void stopGroup(this.pid, () => this.#hasExited, children);
    this.#wasKilled = true;
    this.#parts.group.kill();
    this.replies.resume();
  }

  usedMiB(): number {
    // The end of the pipe is not seen behind output that the worker has stopped reading, or while another
    // process holds it.
    const [state = ''] = this.#stat();
    if (state === '' || state === 'Z') setImmediate(() => this.#onExit());
    return this.#parts.group.usedMiB();
  }

  mappedMiB(): number {
    return this.#parts.group.mappedMiB();
  }

  rereadMiB(): number {
    return this.#parts.group.rereadMiB();
  }

  usedCpuMs(): number {
    return this.#parts.group.usedCpuMs();
  }

  get oomKiller(): OomKiller {
    return this.#parts.group.oomKiller;
  }

  explain(code: number | null, signal: NodeJS.Signals | null): DescribedExit {
    const { group, memoryLimitMiB } = this.#parts;
    if (!this.#wasKilled && !Number.isFinite(group.usedMiB()))
      return group.oomKiller.hasKilledForHost()
        ? FULL_HOST
        : memoryKill(`SIGKILL, probably out of memory: memoryLimitMiB is ${memoryLimitMiB}`);
    return processExit(code === null || code < 0 ? undefined : code, signal ?? undefined);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = this.#hasExited = true;
    const { group, address, onClosed } = this.#parts;
    this.commands.destroy();
    this.replies.destroy();
    // Unread output would keep these open.
    for (const output of [this.stdout, this.stderr]) if (output.listenerCount('data') === 0) output.destroy();
    await group.remove();
    address.release();
    this.written.end();
    await onClosed();
  }
}

function openPipes({ pid, pipes }: CloneParts): [Socket, Socket, Socket, Socket] {
  const opened: number[] = [];
  const isWriter = (at: number): boolean => at === 2;
  try {
    for (const [at, theirs] of pipes.entries()) {
      const mode = isWriter(at) ? constants.O_WRONLY : constants.O_RDONLY;
      const fd = openSync(`/proc/${pid}/fd/${theirs}`, mode | constants.O_NONBLOCK | constants.O_NOCTTY);
      opened.push(fd);
      if (!fstatSync(fd).isFIFO()) throw new BatonError('io', 'a clone has no pipe to its worker');
    }
  } catch (error) {
    for (const fd of opened) closeSync(fd);
    throw error;
  }
  const sockets = opened.map((fd, at) =>
    new Socket({ fd, readable: !isWriter(at), writable: isWriter(at) }).on('error', () => undefined),
  );
  return sockets as [Socket, Socket, Socket, Socket];
}
