/**
 * One host of a `HostTestbed`: its network, pid, mount and UTS namespaces, its cgroup and disk, and the
 * faults that hit all of it.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { diskSpace } from '../../../src/os/disk.ts';
import { logsDirectory, settingsFile, shellWord } from '../../../src/hosting/host/paths.ts';
import type { Service } from '../../../src/hosting/host/services/services.ts';
import { PROCESS_FILE } from '../../../src/hosting/processes.ts';
import { HostCgroup } from './cgroup.ts';
import { HostDisk } from './disk.ts';
import { rentedPlace, type RentedPlace } from './rented.ts';
import { hold, shell } from './shell.ts';
import { NETWORK, type Switch } from './switch.ts';
import { TestHost } from './test-host.ts';

const NAMES = 'abcdefghijklmnopqrstuvwxyz';
export const MAX_HOSTS: number = NAMES.length;

export class HostMachine {
  /** a, b, c and so on. */
  readonly name: string;
  readonly address: string;
  /** Undefined: it has only `address`. */
  readonly rented: RentedPlace | undefined;
  readonly replica: string;
  readonly dataPlane: string;
  readonly worker: string;
  /** Runs `baton` on this host. Its paths exist only there; see {@link fromOutside}. */
  readonly installation: TestHost;
  readonly #logs: string;
  readonly #cgroup: HostCgroup;
  readonly #disk: HostDisk;
  readonly #switch: Switch;
  #holder: ChildProcess | undefined;

  /** @param number from 1, in the order of joining */
  constructor(directory: string, number: number, at: Switch, isRented = false) {
    this.name = NAMES.charAt(number - 1);
    this.address = `${NETWORK}.${number}`;
    this.rented = isRented ? rentedPlace(this.name, number) : undefined;
    this.replica = `r${number}`;
    this.dataPlane = `dp${number}`;
    this.worker = `w${number}`;
    this.#switch = at;
    this.#logs = join(directory, this.name, 'logs');
    this.#cgroup = new HostCgroup(`baton-testbed-${randomBytes(4).toString('hex')}-${this.name}`);
    this.#disk = new HostDisk(join(directory, this.name, 'disk'));
    const prefix = (): readonly string[] => this.prefix;
    this.installation = new TestHost(
      join(directory, this.name, 'root'),
      this.rented?.privateName ?? this.address,
      {
        publicAddress: this.rented?.publicName,
        isolation: 'jail',
        get prefix() {
          return prefix();
        },
      },
    );
  }

  /** Runs a command on this host, until its next power loss. */
  get prefix(): readonly string[] {
    const pid = `${this.#holder?.pid}`;
    const namespaces = ['--net', '--mount', '--uts', `--pid=/proc/${pid}/ns/pid_for_children`];
    return [...this.#cgroup.prefix, 'nsenter', '--target', pid, ...namespaces, 'env', 'TMPDIR=/run/tmp'];
  }

  /** @returns the standard output */
  shell(script: string): Promise<string> {
    return shell(this.prefix, script);
  }

  /** The program freezes and ends with the host. Signals to the returned process do not reach it. */
  spawn(...argv: readonly string[]): ChildProcess {
    const [file = '', ...args] = [...this.prefix, ...argv];
    return spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  }

  /** The path by which this process reaches a file of the running host. */
  fromOutside(path: string): string {
    return join(`/proc/${this.#holder?.pid}/root`, path);
  }

  /** It outlasts the testbed. */
  logPath(service: Service): string {
    return join(this.#logs, service, 'log');
  }

  /** Boots it with an empty disk. @param settings for settings.yaml */
  async create(settings: object): Promise<void> {
    const { dir, paths } = this.installation;
    for (const path of [dir, this.#logs]) mkdirSync(path, { recursive: true });
    await this.#switch.shell(this.#disk.createScript);
    await this.#boot();
    for (const path of [paths.config, paths.state]) mkdirSync(this.fromOutside(path));
    writeFileSync(this.fromOutside(settingsFile(paths)), JSON.stringify(settings));
    // As with systemd, no process waits for the disk to log. The set-up refuses an existing directory of
    // logs, so the link leads through the agent's directory, which is created after that check.
    symlinkSync(`${paths.agent}/../../../logs`, this.fromOutside(logsDirectory(paths)));
    await this.sync();
  }

  async #boot(): Promise<void> {
    await this.#switch.shell(this.#cgroup.createScript);
    const unshare = ['unshare', '--net', '--uts', '--pid', '--fork', '--mount-proc'];
    this.#holder = await hold(
      [...this.#switch.prefix, ...this.#cgroup.prefix, ...unshare],
      `hostname ${this.name}
      mount -t tmpfs -o mode=755 tmpfs /run
      mkdir -m 1777 /run/tmp
      ${this.#disk.mountScript(this.installation.dir)}`,
    );
    for (const address of this.#addresses) await this.#switch.plugIn(address, this.#holder);
    if (this.rented !== undefined) await this.shell(this.rented.bootScript);
  }

  get #addresses(): readonly string[] {
    return this.rented === undefined ? [this.address] : [this.address, this.rented.privateAddress];
  }

  /** Ends it in any state. */
  get removeScript(): string {
    return `${this.#disk.resumeScript}\n${this.#cgroup.removeScript}`;
  }

  get hasProcesses(): boolean {
    return this.#cgroup.exists;
  }

  // ---- faults ---------------------------------------------------------------------------------------------

  /** Stops all its processes. Its kernel still acknowledges packets. */
  freeze(): void {
    this.#cgroup.set('frozen');
  }

  thaw(): void {
    this.#cgroup.set('thawed');
  }

  /**
   * As a paused virtual machine: it runs nothing, and the switch drops its packets. No connection is closed.
   */
  async silence(): Promise<void> {
    this.freeze();
    for (const address of this.#addresses) await this.#switch.setPackets(address, 'dropped');
  }

  /** Ends {@link silence}. */
  async wake(): Promise<void> {
    for (const address of this.#addresses) await this.#switch.setPackets(address, 'forwarded');
    this.thaw();
  }

  /** It goes silent, and loses its memory and all data that was not synced. */
  async powerOff(): Promise<void> {
    await this.silence();
    for (const address of this.#addresses) await this.#switch.unplug(address);
    const steps = [this.#disk.powerLossScript, this.#cgroup.removeScript];
    await this.#switch.shell(steps.join('\n'));
  }

  /** Resolves when it serves, which needs a majority of the hosts. */
  async powerOn(): Promise<void> {
    await this.#boot();
    await this.installation.run();
  }

  /** Sends SIGKILL. The supervisor starts the process again. */
  async kill(service: Service): Promise<void> {
    await this.shell(`kill -KILL ${this.#pidOf(service)}`);
  }

  /** Also reaches the process' children, such as the server behind the script of NATS. */
  async signalGroup(service: Service, signal: 'KILL' | 'INT'): Promise<void> {
    await this.shell(`kill -s ${signal} -- -${this.#pidOf(service)}`);
  }

  /** In the host's namespace. */
  #pidOf(service: Service): number {
    return (JSON.parse(readFileSync(join(this.#logs, service, PROCESS_FILE), 'utf8')) as { pid: number }).pid;
  }

  /** Allocates the rest of the disk, which takes no memory. */
  async fillDisk(leftBytes: number): Promise<void> {
    const { dir } = this.installation;
    const bytes = diskSpace(this.fromOutside(dir)).freeBytes - leftBytes;
    await this.shell(`fallocate --length ${bytes} ${shellWord(join(dir, 'filler'))}`);
    await this.sync();
  }

  async sync(): Promise<void> {
    await this.shell(`sync -f ${shellWord(this.installation.dir)}`);
  }

  async stallDisk(): Promise<void> {
    await this.#switch.shell(this.#disk.stallScript);
  }

  async resumeDisk(): Promise<void> {
    await this.#switch.shell(this.#disk.resumeScript);
  }

  /** Drops a share of the packets that arrive from these hosts. */
  async drop(senders: readonly HostMachine[], lossPct: number): Promise<void> {
    const addresses = senders.flatMap((sender) => sender.#addresses).join(', ');
    const share = lossPct < 100 ? `numgen random mod 100 < ${lossPct}` : '';
    await this.shell(`nft 'add table ip testbed
      add chain ip testbed loss { type filter hook prerouting priority raw; }
      add rule ip testbed loss ip saddr { ${addresses} } ${share} counter drop'`);
  }

  /** Ends {@link drop}. @returns the number of dropped packets */
  async stopDropping(): Promise<number> {
    const rules = await this.shell('nft list table ip testbed; nft delete table ip testbed');
    return [...rules.matchAll(/packets (\d+)/g)].reduce((sum, [, packets]) => sum + Number(packets), 0);
  }
}
