/**
 * No process of a sandbox survives its worker, however the worker ends. A small shell script waits at the
 * other end of a pipe; when the worker is gone, it kills every process with the worker's mark.
 *
 *   GU1  every process of a sandbox has the mark in its environment, and so have its children, also those
 *        that leave the process group or session;
 *   GU2  where a cgroup can be made, it also has the children that clear their environment;
 *   GU3  each incarnation of a worker has its own mark, so the guardian of an earlier one cannot kill
 *        sandboxes of a later one or of another worker. An incarnation whose guardian runs is left alone,
 *        even under the same directory: many containers use the same path;
 *   GU4  without /proc, no mark can be read. The guardian then gets the process groups of the sandboxes
 *        through its pipe;
 *   GU5  containers may share /dev/shm without seeing each other's guardians, so a folder there also names
 *        the inode of the worker's directory.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { ProcessGroups, survivingGroups } from '../../os/process-groups.ts';
import { memoryDirectory } from '../../os/temporary.ts';
import type { Logger } from '../../ports/system.ts';
import { cgroupMembers, cgroupsLike, makeCgroup, removeCgroup } from './memory/cgroup.ts';
import { commandLines, killWhere } from './inspection/proc.ts';

export const MARK = 'BATON_WORKER_LIFE';
/** Short, because a mark and a sandbox's id of up to 63 characters have to follow it in a socket's path. */
const SOCKETS = tmpdir().length > 9 ? '/tmp' : tmpdir();
const MEMORY = memoryDirectory();

/**
 * $1 mark, $2 cgroup folder or "", $3 folder of sockets, $4 folder of secret files. It ignores signals that a
 * terminal sends to the whole group. A process between fork and exec does not have its mark yet, so the
 * search ends only after it finds nothing twice. A cgroup can be removed only after the last of its processes
 * has been reaped. BusyBox's grep may lack -z, and ends a line at a zero byte without it.
 */
const SCRIPT = `trap '' INT TERM HUP QUIT PIPE
groups=
while read -r line; do groups=$line; done
for group in $groups; do kill -9 $group; done
z=
echo | grep -qz '' 2>/dev/null && z=z
rounds=0
quiet=0
while [ $rounds -lt 200 ] && [ $quiet -lt 2 ]; do
  rounds=$((rounds+1))
  pids=$(grep -ls$z "^${MARK}=$1\\$" /proc/[0-9]*/environ 2>/dev/null | cut -d/ -f3)
  [ -n "$2" ] && pids="$pids $(cat "$2"/cgroup.procs 2>/dev/null)"
  if [ -z "$(echo $pids)" ]; then
    quiet=$((quiet+1))
    sleep 0.03 2>/dev/null || sleep 1
  else
    quiet=0
    kill -9 $pids 2>/dev/null
  fi
done
rm -rf "$3" "$4"
rounds=0
while [ -d "$2" ] && [ $rounds -lt 100 ] && ! rmdir "$2" 2>/dev/null; do
  rounds=$((rounds+1))
  sleep 0.03 2>/dev/null || sleep 1
done`;

/** The guardian's name in argv; its mark follows. */
const GUARDIAN = 'baton-guardian';

const shortHash = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 10);

export interface GuardianOptions {
  /** The worker's own directory. Its hash is the part of the mark that all incarnations share. */
  readonly directory: string;
  readonly logger?: Logger | undefined;
}

export class Guardian {
  /** Value of {@link MARK}: the worker's directory, hashed, and the incarnation. */
  readonly mark: string;
  /**
   * Folder of this incarnation's sockets, removed at its end. Its name is short: paths of sockets are limited
   * to about a hundred bytes.
   */
  readonly sockets: string;
  /**
   * Folder for the secret files of sandboxes without a jail. It is created when needed, and removed like the
   * sockets.
   */
  readonly memory: string;
  readonly #options: GuardianOptions;
  readonly #directoryMark: string;
  /** GU5. Empty if the directory does not exist. */
  readonly #inode: string;
  readonly #cgroup: string | undefined;
  readonly #groups: ProcessGroups | undefined;
  #shell: ChildProcess;
  #isReleased = false;
  /** Sandboxes whose remaining processes the next search looks for. */
  #wanted = new Set<string>();
  #walk: Promise<void> | undefined;

  constructor(options: GuardianOptions) {
    this.#options = options;
    this.#directoryMark = shortHash(resolve(options.directory));
    this.mark = `${this.#directoryMark}.${randomBytes(4).toString('hex')}`;
    this.sockets = join(SOCKETS, `baton-${this.mark}`);
    const stats = statSync(options.directory, { bigint: true, throwIfNoEntry: false });
    this.#inode = stats === undefined ? '' : `@${shortHash(`${stats.dev} ${stats.ino}`)}`;
    this.memory =
      MEMORY === undefined
        ? join(this.sockets, '.secrets')
        : join(MEMORY, `baton-${this.mark}${this.#inode}`);
    this.#groups = ProcessGroups.ifNeeded(this.sockets);
    this.#cgroup = makeCgroup(`baton-${this.mark}`);
    this.#shell = this.#watch();
    mkdirSync(this.sockets, { mode: 0o700 });
  }

  /** argv that runs `command` inside the cgroup, before its first instruction. */
  wrap(command: readonly string[]): readonly string[] {
    if (this.#cgroup === undefined) return command;
    const enter = 'echo $$ > "$1/cgroup.procs" 2>/dev/null; shift; exec "$@"';
    return ['/bin/sh', '-c', enter, 'baton-sandbox', this.#cgroup, ...command];
  }

  /**
   * Sends a sandbox's process group to the guardian, which cannot find it by its mark without /proc (GU4).
   */
  addGroup(group: number): void {
    this.#groups?.add(group);
    this.#sendGroups();
  }

  /** Once it was killed, because the system reuses its number. */
  deleteGroup(group: number): void {
    this.#groups?.delete(group);
    this.#sendGroups();
  }

  #sendGroups(): void {
    if (this.#groups !== undefined) this.#shell.stdin?.write(`${this.#groups.targets}\n`);
  }

  /**
   * Tells by its mark whether an incarnation was one in this directory, and has no guardian any more (GU3).
   */
  endedIncarnations(): (mark: string) => boolean {
    const guarded = new Set([this.mark, ...commandLines().map((argv) => argv[argv.indexOf(GUARDIAN) + 1])]);
    return (mark) => mark.startsWith(`${this.#directoryMark}.`) && !guarded.has(mark);
  }

  /**
   * Kills processes that an earlier incarnation in this directory left behind, if its guardian was killed
   * too.
   */
  async sweepEarlierIncarnations(): Promise<void> {
    const isOver = this.endedIncarnations();
    await killWhere((variable) => isOver(variable(MARK) ?? ''));
    for (const { folder, name } of cgroupsLike('baton-')) {
      if (!isOver(name.slice('baton-'.length))) continue;
      for (const pid of cgroupMembers(folder)) killOne(pid);
      removeCgroup(folder);
    }
    for (const parent of [SOCKETS, MEMORY ?? []].flat().filter((folder) => existsSync(folder)))
      for (const name of readdirSync(parent)) {
        const [, mark = '', inode = this.#inode] = /^baton-([^@]+)(@.+)?$/.exec(name) ?? [];
        if (inode !== this.#inode || !isOver(mark)) continue;
        for (const group of survivingGroups(join(parent, name))) killOne(-group);
        rmSync(join(parent, name), { recursive: true, force: true });
      }
  }

  /**
   * Kills every process of one sandbox, also those that left its process group. Calls during a search share
   * the next one: many sandboxes that end together cost two searches.
   */
  async sweepSandbox(sandbox: string): Promise<void> {
    this.#wanted.add(sandbox);
    const current = this.#walk;
    if (current !== undefined) {
      await current;
      if (!this.#wanted.has(sandbox)) return;
    }
    this.#walk ??= this.#sweepWanted().finally(() => (this.#walk = undefined));
    await this.#walk;
  }

  async #sweepWanted(): Promise<void> {
    // Sandboxes that end in the same turn share the search.
    await new Promise<void>((next) => setImmediate(next));
    const wanted = this.#wanted;
    this.#wanted = new Set();
    await killWhere(
      (variable) => wanted.has(variable('BATON_SANDBOX') ?? '') && variable(MARK) === this.mark,
    );
  }

  /** The worker ends in an orderly way: the guardian sees the end of the pipe and cleans up. */
  async release(): Promise<void> {
    this.#isReleased = true;
    const shell = this.#shell;
    if (shell.exitCode !== null || shell.signalCode !== null || shell.pid === undefined) return;
    await new Promise<void>((done) => {
      shell.once('exit', () => done());
      shell.ref();
      shell.stdin?.end();
    });
  }

  #watch(): ChildProcess {
    const folders = [this.#cgroup ?? '', this.sockets, this.memory];
    const shell = spawn('/bin/sh', ['-c', SCRIPT, GUARDIAN, this.mark, ...folders], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      cwd: '/',
      env: { PATH: [process.env['PATH'], '/usr/bin', '/bin'].filter(Boolean).join(':') },
    });
    shell.once('error', (error) => {
      this.#options.logger?.error(
        { error: error.message },
        'cannot start the guardian process: sandboxes may outlive this worker',
      );
    });
    shell.stdin?.on('error', () => undefined);
    // Without a guardian the worker could leave orphans, so a killed one is replaced.
    shell.once('exit', () => {
      if (this.#isReleased) return;
      this.#options.logger?.warn({}, 'the guardian process was killed; starting a new one');
      this.#shell = this.#watch();
      this.#sendGroups();
    });
    shell.unref();
    (shell.stdin as unknown as { unref?: () => void } | null)?.unref?.();
    return shell;
  }
}

export function killOne(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It went by itself.
  }
}
