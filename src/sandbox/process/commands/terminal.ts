/**
 * A pseudo-terminal for a run (pts(4)). Node cannot open one. The numbers of the requests are Linux's, and
 * the same on x64 and arm64.
 */
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { Readable } from 'node:stream';
import { isatty } from 'node:tty';
import { systemClock } from '../../../os/clock.ts';
import type { TerminalSize } from '../../../core/model/task.ts';
import { BatonError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/waiting.ts';
import { loadKoffi } from '../../../os/koffi.ts';
import { checked, libc } from '../../jail/kernel/libc.ts';

const { O_RDONLY, O_RDWR, O_NOCTTY, O_NONBLOCK } = constants;
const [TIOCSPTLCK, TIOCGPTN, TIOCSWINSZ] = [0x4004_5431, 0x8004_5430, 0x5414];
/** More than `struct termios` needs. */
const TERMIOS_BYTES = 256;
/** Offsets in `struct termios`: `c_lflag`, and the entries of `c_cc` for Ctrl-C and Ctrl-\. */
const C_LFLAG = 12;
const SIGNAL_KEYS = [
  [17, 'SIGINT'],
  [18, 'SIGQUIT'],
] as const;
const ISIG = 1;
const POSIX_VDISABLE = 0;
const READ_BYTES = 16_384;
const FULL_MS = 10;

const wouldBlock = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'EAGAIN';

function setSize(fd: number, { rows, columns }: TerminalSize): void {
  libc().ioctl(fd, TIOCSWINSZ, Uint16Array.of(rows, columns, 0, 0));
}

/**
 * For the terminal that a process of a jail has as its input. It does nothing if that has ended, or has none.
 */
export function resizeInputOf(pid: number, size: TerminalSize): void {
  try {
    const fd = openSync(`/proc/${pid}/fd/0`, O_RDONLY | O_NOCTTY | O_NONBLOCK);
    if (isatty(fd)) setSize(fd, size);
    closeSync(fd);
  } catch {
    // It has ended.
  }
}

export class Terminal {
  readonly path: string;
  /** For the process. {@link releaseSlave} closes it once the process has its copy. */
  readonly slave: number;
  /** Ends when the last process has closed the terminal. */
  readonly output: Readable;
  size: TerminalSize;
  /**
   * For a process that uses this terminal, but not as its controlling one: the kernel then sends it no signal
   * for a key.
   */
  onSignalKey: ((signal: NodeJS.Signals) => void) | undefined;
  readonly #master: number;
  #hasSlave = true;
  #watch: { close(): void } | undefined;

  /** @throws BatonError `unsupported` */
  constructor(size: TerminalSize) {
    if (process.platform !== 'linux')
      throw new BatonError('unsupported', 'only a worker on Linux has terminals', { hint: 'pass --no-tty' });
    const c = libc();
    const number = new Uint32Array(1);
    this.#master = openSync('/dev/ptmx', O_RDWR | O_NOCTTY | O_NONBLOCK);
    try {
      checked('unlock a terminal', c.ioctl(this.#master, TIOCSPTLCK, new Uint32Array(1)));
      checked('name a terminal', c.ioctl(this.#master, TIOCGPTN, number));
      this.path = `/dev/pts/${number[0]}`;
      this.slave = openSync(this.path, O_RDWR | O_NOCTTY);
    } catch (error) {
      closeSync(this.#master);
      throw error;
    }
    this.output = new Readable({
      read: () => this.#read(),
      destroy: (error, done) => {
        this.#watch?.close();
        this.releaseSlave();
        closeSync(this.#master);
        done(error);
      },
    });
    this.size = size;
    this.resize(size);
  }

  resize(size: TerminalSize): void {
    this.size = size;
    if (!this.output.destroyed) setSize(this.#master, size);
  }

  /** For a process that passes the bytes on to a terminal of its own, which does the editing and the echo. */
  makeRaw(): void {
    const [c, settings] = [libc(), Buffer.alloc(TERMIOS_BYTES)];
    checked('read the settings of a terminal', c.tcgetattr(this.slave, settings));
    c.cfmakeraw(settings);
    checked('change the settings of a terminal', c.tcsetattr(this.slave, 0, settings));
  }

  releaseSlave(): void {
    if (this.#hasSlave) closeSync(this.slave);
    this.#hasSlave = false;
  }

  /** Resolves when the terminal has taken the bytes, or is closed. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length && !this.output.destroyed;) {
      try {
        const written = bytes.subarray(at, at + writeSync(this.#master, bytes, at));
        at += written.length;
        this.#reportSignalKeys(written);
      } catch (error) {
        if (!wouldBlock(error)) return;
        await sleep(systemClock, FULL_MS);
      }
    }
  }

  #reportSignalKeys(typed: Uint8Array): void {
    if (this.onSignalKey === undefined) return;
    const settings = Buffer.alloc(TERMIOS_BYTES);
    libc().tcgetattr(this.#master, settings);
    if ((settings.readUInt32LE(C_LFLAG) & ISIG) === 0) return;
    for (const [offset, signal] of SIGNAL_KEYS) {
      const key = settings.readUInt8(offset);
      if (key !== POSIX_VDISABLE && typed.includes(key)) this.onSignalKey(signal);
    }
  }

  /** Not by `tty.ReadStream`, which takes a short read after the hangup for the end, and loses the rest. */
  #read(): void {
    if (this.output.destroyed) return;
    const buffer = Buffer.allocUnsafe(READ_BYTES);
    let length = 0;
    try {
      length = readSync(this.#master, buffer);
    } catch (error) {
      // Otherwise EIO: the last slave is closed.
      if (wouldBlock(error)) return this.#readWhenReady();
    }
    const data = length === 0 ? null : Buffer.from(buffer.subarray(0, length));
    // A command that writes without end must not keep the worker from its other work.
    setImmediate(() => this.output.push(data));
  }

  #readWhenReady(): void {
    this.#watch = loadKoffi().node.poll(this.#master, () => {
      this.#watch?.close();
      this.#watch = undefined;
      // koffi's callback does not run Node's queues of promises and ticks.
      setImmediate(() => this.#read());
    });
  }
}
