/**
 * Forks this Node process. Node does not support that; V8 does with `--single-threaded`
 * (docs/internals/adr/0045-clones.md).
 */
import { constants, readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { process } from '../node-globals.ts';
import { reseed } from './reseeding.ts';

/** The same on x64 and arm64. */
const MADV_DOFORK = 11;
const O_CLOEXEC = 0x8_00_00;
const F_SETFL = 4;
const WNOHANG = 1;
/** Of `active_reqs.count` in `uv_loop_t`, which is public in uv.h. */
const ACTIVE_REQUESTS_OFFSET = 32;
const LAST_STDIO = 2;

type Native = (...given: unknown[]) => number;

interface Addon {
  load(path: null): { func(prototype: string): Native };
  errno(): number;
}

const PROTOTYPES = {
  fork: 'int fork()',
  exit: 'void _exit(int)',
  alarm: 'unsigned int alarm(unsigned int)',
  getpid: 'int getpid()',
  setsid: 'int setsid()',
  chroot: 'int chroot(const char *)',
  waitpid: 'int waitpid(int, void *, int)',
  pipe: 'int pipe2(void *, int)',
  dup: 'int dup3(int, int, int)',
  fcntl: 'int fcntl(int, int, int)',
  seek: 'int64_t lseek(int, int64_t, int)',
  madvise: 'int madvise(uintptr_t, size_t, int)',
  memcpy: 'uintptr_t memcpy(void *, uintptr_t, size_t)',
  defaultLoop: 'uintptr_t uv_default_loop()',
  forkLoop: 'int uv_loop_fork(uintptr_t)',
} as const;

export class Forker {
  readonly #addon: Addon;
  readonly #c: Readonly<Record<keyof typeof PROTOTYPES, Native>>;
  readonly #ranges = forkableRanges();

  /** @param addon the path of koffi's addon */
  constructor(addon: string) {
    const module = { exports: {} };
    process.dlopen(module, addon);
    this.#addon = module.exports as Addon;
    const symbols = this.#addon.load(null);
    const entries = Object.entries(PROTOTYPES).map(([name, prototype]) => [name, symbols.func(prototype)]);
    this.#c = Object.fromEntries(entries) as Record<keyof typeof PROTOTYPES, Native>;
  }

  /**
   * File operations, lookups and the like. One that runs in libuv's threads would never finish in a clone.
   */
  get pendingRequests(): number {
    const count = new Uint32Array(1);
    this.#c.memcpy(count, this.#c.defaultLoop() + ACTIVE_REQUESTS_OFFSET, count.byteLength);
    return count[0] ?? 0;
  }

  /** @returns 0 in the child, which must call {@link becomeClone} before it returns to the event loop */
  fork(): number {
    const { madvise, fork } = this.#c;
    // V8 marks each page that it maps MADV_DONTFORK. The calls fail for the gaps, and still cover the rest
    // (madvise(2)).
    for (const { from, bytes } of this.#ranges) madvise(from, bytes, MADV_DOFORK);
    return this.#checked('fork', fork());
  }

  becomeClone(): void {
    const { setsid, getpid, forkLoop, defaultLoop } = this.#c;
    setsid();
    this.#checked('uv_loop_fork', forkLoop(defaultLoop()));
    Object.defineProperty(process, 'pid', { value: getpid() });
    reseed();
    this.#exitWithoutThreads();
  }

  /**
   * Node would wait for threads that only the template has. It prints an uncaught error after the `exit`
   * event, which is too late here.
   */
  #exitWithoutThreads(): void {
    const emit = process.emit.bind(process) as (...given: unknown[]) => boolean;
    Object.assign(process, {
      reallyExit: (code: number) => this.exit(code),
      emit: (event: unknown, ...given: unknown[]): boolean => {
        const isHandled = emit(event, ...given);
        if (event === 'uncaughtException' && !isHandled) process.stderr.write(`${inspect(given[0])}\n`);
        if (event === 'exit') this.exit(Number(process.exitCode ?? given[0] ?? 0));
        return isHandled;
      },
    });
  }

  /** The working directory keeps its path. */
  changeRoot(root: string): void {
    const directory = process.cwd();
    this.#checked('chroot', this.#c.chroot(root));
    process.chdir(directory);
    // A Node that is installed there is a mount in the jail's /tmp, and the clone's /tmp lacks it.
    if (process.execPath.startsWith('/tmp/')) process.execPath = `/proc/1/root${process.execPath}`;
  }

  exit(code: number): void {
    this.#c.exit(code);
  }

  /** SIGALRM ends the process after this time. */
  exitAfter(seconds: number): void {
    this.#c.alarm(seconds);
  }

  /** @returns false: it has not exited yet */
  reap(pid: number, waits = false): boolean {
    return this.#c.waitpid(pid, null, waits ? 0 : WNOHANG) !== 0;
  }

  pipe(): { readonly reader: number; readonly writer: number } {
    const ends = new Int32Array(2);
    this.#checked('pipe2', this.#c.pipe(ends, O_CLOEXEC));
    return { reader: ends[0] ?? -1, writer: ends[1] ?? -1 };
  }

  /** Makes `fd` refer to the file of `by`. Child processes inherit only stdio. */
  replace(fd: number, by: number): void {
    this.#checked('dup3', this.#c.dup(by, fd, fd > LAST_STDIO ? O_CLOEXEC : 0));
  }

  seek(fd: number, position: number): void {
    this.#c.seek(fd, position, 0);
  }

  setBlocking(fd: number, isBlocking: boolean): void {
    this.#checked('fcntl', this.#c.fcntl(fd, F_SETFL, isBlocking ? 0 : constants.O_NONBLOCK));
  }

  #checked(call: string, result: number): number {
    if (result < 0) throw new Error(`${call} failed with errno ${this.#addon.errno()}`);
    return result;
  }
}

/**
 * The address space without the kernel's own mappings, at which madvise would stop. V8's heap is in the
 * lowest range, which comes last.
 */
function forkableRanges(): readonly { readonly from: bigint; readonly bytes: bigint }[] {
  const maps = readFileSync('/proc/self/maps', 'latin1');
  const ranges = [];
  let from = 0n;
  for (const [, start, end] of maps.matchAll(/^(\w+)-(\w+) .* \[(?:vvar\w*|vdso|stack)\]$/gm)) {
    if (BigInt(`0x${start}`) > from) ranges.unshift({ from, bytes: BigInt(`0x${start}`) - from });
    from = BigInt(`0x${end}`);
  }
  return ranges;
}
