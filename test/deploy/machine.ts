/**
 * A container without an engine: a process with a root file system, namespaces and cgroups of its own
 * (https://systemd.io/CONTAINER_INTERFACE).
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { HostCgroup, mountCgroupsScript } from '../../cluster/testbed/hosts/cgroup.ts';
import { bash, eventually, FOLDER, sh, words, type Shell } from './steps.ts';

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** These reach beyond namespaces. */
const NEVER = '-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read';

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly isWritable?: boolean;
}

export interface MachineOptions {
  readonly root: string;
  readonly argv: readonly string[];
  /** The file of a network namespace; left out: this machine's network. */
  readonly network?: string;
  readonly mounts?: readonly Mount[];
  readonly tmpfs?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly isReadOnly?: boolean;
  /** It keeps CAP_AUDIT_WRITE, which engines give to each container by default. */
  readonly runsContainers?: boolean;
}

let made = 0;

export class Machine {
  readonly #options: MachineOptions;
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  output = '';

  constructor(options: MachineOptions) {
    this.#options = options;
    const { network = '/proc/self/ns/net', argv } = options;
    const inside = `${enterRoot(options)}\nexec ${asRoot(options, argv)}`;
    const cgroup = new HostCgroup(`${basename(dirname(FOLDER))}-${basename(FOLDER)}-${++made}`);
    const outside = `${cgroup.createScript}
      exec ${words(...cgroup.prefix)} nsenter --net=${network} unshare --mount --uts --ipc --cgroup sh -ec "$0"`;
    this.#child = spawn('unshare', ['--pid', '--kill-child', 'sh', '-ec', outside, inside], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    this.#closed = once(this.#child, 'close');
  }

  readonly sh: Shell = (commands) => this.exec(bash(commands));

  async exec(argv: readonly string[]): Promise<string> {
    return sh(`nsenter --all --target ${await this.#pid()} ${asRoot(this.#options, argv)}`);
  }

  /** To its first process. Returns when all have ended. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    process.kill(await this.#pid(), signal);
    await this.#closed;
  }

  async succeeded(): Promise<void> {
    await this.#closed;
    if (this.#child.exitCode !== 0)
      throw new Error(`exit ${this.#child.exitCode}: ${this.output.slice(-3_000)}`);
  }

  /** Of the first process, once it is in its root: before that, commands would meet this machine's files. */
  async #pid(): Promise<number> {
    if (this.#child.exitCode !== null) throw new Error(`it has ended: ${this.output.slice(-3_000)}`);
    const find = `pid=$(pgrep -P ${this.#child.pid}); [ /proc/$pid/root -ef ${this.#options.root} ]; [ ! -e /proc/$pid/root/.old/etc ]; echo $pid`;
    return Number(await eventually(() => sh(find)));
  }
}

/**
 * Of the kernel's settings only those of its own network can be changed. Jails may mount a /proc only where a
 * whole one is mounted.
 */
function enterRoot({ root, network, mounts = [], tmpfs = [], isReadOnly }: MachineOptions): string {
  return `mount --bind ${root} ${root}; cd ${root}; mkdir -p .old .proc
    mount -t proc proc proc; mount -t proc proc .proc; mount -o bind,ro proc/sys proc/sys
    ${network === undefined ? '' : 'mount --bind .proc/sys/net proc/sys/net'}
    mount -t sysfs sysfs sys; mount -o remount,bind,ro sys
    ${mountCgroupsScript()}
    mount -t tmpfs -o mode=755 tmpfs dev; mkdir dev/pts dev/shm; ln -s pts/ptmx /proc/self/fd dev
    cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
    mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
    ${tmpfs.map((path) => `mount -t tmpfs -o noexec,nosuid,nodev tmpfs .${path}`).join('\n')}
    ${mounts.map(bind).join('\n')}
    ${isReadOnly === true ? `mount -o remount,bind,ro ${root}` : ''}
    pivot_root . .old; cd /; PATH=${PATH}; umount -l /.old`;
}

function bind({ source, target, isWritable }: Mount): string {
  const make = statSync(source).isDirectory() ? 'mkdir -p' : `mkdir -p .${dirname(target)}; touch`;
  return `${make} .${target}; mount -o bind,${isWritable === true ? 'rw' : 'ro'} ${words(source)} .${target}`;
}

function asRoot({ env, runsContainers }: MachineOptions, argv: readonly string[]): string {
  const dropped = runsContainers === true ? NEVER : `${NEVER},-audit_write`;
  const variables = { PATH, HOME: '/root', ...env };
  return words(
    ...['env', '-i', ...Object.entries(variables).map((pair) => pair.join('='))],
    ...['setpriv', '--reuid=root', '--regid=root', '--clear-groups', '--no-new-privs'],
    `--bounding-set=${dropped}`,
    ...argv,
  );
}
