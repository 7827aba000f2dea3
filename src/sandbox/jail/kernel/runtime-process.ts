/**
 * A running OCI runtime, as the driver sees a child process. Node does not know this child, so it is reaped
 * here.
 */
import { EventEmitter } from 'node:events';
import { closeSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants } from 'node:os';
import { loadKoffi } from '../../../os/koffi.ts';
import type { SandboxProcess } from '../../process/place.ts';
import { libc } from './libc.ts';
import type { Spawned } from './spawn.ts';

const WNOHANG = 1;

export class RuntimeProcess extends EventEmitter implements SandboxProcess {
  readonly pid: number;
  readonly stdin: Socket | null;
  readonly stdout: Socket;
  readonly stderr: Socket;
  readonly stdio: readonly (Socket | undefined)[];
  readonly ended: Promise<void>;
  exitCode: number | null = null;
  signalCode: NodeJS.Signals | null = null;

  constructor({ pid, pidfd, stdin, stdout, stderr, channel }: Spawned) {
    super();
    this.pid = pid;
    this.stdin = stdin === undefined ? null : new Socket({ fd: stdin, readable: false, writable: true });
    this.stdout = new Socket({ fd: stdout, readable: true, writable: false });
    this.stderr = new Socket({ fd: stderr, readable: true, writable: false });
    const socket =
      channel === undefined ? undefined : new Socket({ fd: channel, readable: true, writable: true });
    socket?.on('error', () => undefined);
    this.stdio = [undefined, this.stdout, this.stderr, socket];
    this.ended = new Promise((resolve) => this.once('exit', () => resolve()));
    const watch = loadKoffi().node.poll(pidfd, () => {
      if (!this.#reap()) return;
      watch.close();
      closeSync(pidfd);
      // koffi's callback does not run Node's queues of promises and ticks.
      setImmediate(() => this.#report());
    });
  }

  /** The layout of the status is in wait(2). @returns false: it still runs */
  #reap(): boolean {
    const result = new Int32Array(1);
    if (libc().waitpid(this.pid, result, WNOHANG) === 0) return false;
    const [status = 0] = result;
    const signal = status & 0x7f;
    const name = Object.entries(constants.signals).find(([, number]) => number === signal)?.[0];
    if (signal === 0) this.exitCode = status >> 8;
    else this.signalCode = (name ?? 'SIGKILL') as NodeJS.Signals;
    return true;
  }

  #report(): void {
    this.emit('exit', this.exitCode, this.signalCode);
    // As for Node's own children: output that nobody reads must end, or its descriptor would stay open.
    for (const output of [this.stdout, this.stderr]) output.resume();
  }
}
