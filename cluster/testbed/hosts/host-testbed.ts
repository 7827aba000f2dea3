/**
 * Three replica hosts of `baton host`, with TLS and jails, on a switch that is connected to nothing else. The
 * operator and the callers are at the switch. All links and mounts are in namespaces of the testbed, so
 * several can run side by side.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ApiClient } from '../../../src/api/client/client.ts';
import { Trust } from '../../../src/tls/trust.ts';
import { tlsDirectory } from '../../../src/hosting/host/paths.ts';
import { batonProgram } from '../../../src/hosting/package-root.ts';
import { HostMachine } from './machine.ts';
import { rentedSwitchScript } from './rented.ts';
import { execute, shell } from './shell.ts';
import { Switch, SWITCH_ADDRESS } from './switch.ts';

export { SWITCH_ADDRESS } from './switch.ts';

const GRPC_PORT = 7_100;
const PROGRAMS = ['unshare', 'nsenter', 'ip', 'nft', 'mkfs.ext4', 'fsfreeze'];

/** Undefined: this machine can run a testbed. */
export function obstacleToHosts(): string | undefined {
  if (process.getuid?.() !== 0) return 'this user is not root';
  const has = (program: string): boolean => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0;
  const missing = PROGRAMS.find((program) => !has(program));
  if (missing !== undefined) return `${missing} is not installed`;
  // `baton host` would install one on this machine.
  if (!has('crun') && !has('runc')) return 'neither crun nor runc is installed';
  if (!existsSync('/dev/loop-control')) return 'there are no loop devices';
  const links = 'ip link add type bridge && ip link add type veth';
  const { status } = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', links]);
  return status === 0 ? undefined : 'a network namespace with a bridge cannot be created';
}

export interface HostTestbedOptions {
  /** The settings.yaml of each host. */
  readonly settings?: object;
  /**
   * This process has a new network namespace, which becomes the switch, so it can connect to the hosts
   * itself.
   */
  readonly isAtSwitch?: boolean;
  /** Only the first host starts. */
  readonly isSingle?: boolean;
  readonly progress?: (line: string) => void;
}

export class HostTestbed {
  readonly directory: string;
  readonly hosts: readonly [HostMachine, HostMachine, HostMachine];
  /** Further hosts, without a replica. Each is off until {@link joinWorker}. */
  readonly workerHosts: readonly HostMachine[];
  /** The cluster's authority, as PEM. */
  readonly authorityFile: string;
  operatorToken = '';
  readonly #switch = new Switch();

  /**
   * @param directory exists; it has the hosts' logs afterwards
   * @param layout `flat`: each host has one address. `rented`: see rented.ts
   */
  constructor(directory: string, layout: 'flat' | 'rented' = 'flat', workerHosts = 0) {
    const host = (number: number): HostMachine =>
      new HostMachine(directory, number, this.#switch, layout === 'rented');
    this.directory = directory;
    this.hosts = [host(1), host(2), host(3)];
    this.workerHosts = Array.from({ length: workerHosts }, (_, i) => host(this.hosts.length + 1 + i));
    this.authorityFile = join(directory, 'authority.crt');
  }

  /** Resolves when all hosts serve, and the operator is logged in. Call {@link close} also if it fails. */
  async start({
    settings = {},
    isAtSwitch = false,
    isSingle = false,
    progress,
  }: HostTestbedOptions = {}): Promise<void> {
    // The users of jails pass through it.
    chmodSync(this.directory, 0o711);
    const tearDown = [...this.hosts, ...this.workerHosts].map((host) => host.removeScript).join('\n');
    await this.#switch.open({ isHere: isAtSwitch, address: SWITCH_ADDRESS, tearDown });
    const rented = this.hosts.flatMap((host) => host.rented ?? []);
    if (rented.length > 0) await this.shell(rentedSwitchScript(this.directory, rented));
    const [first] = this.hosts;
    const others = isSingle ? [] : this.othersThan(first);
    for (const host of [first, ...others]) await host.create(settings);
    progress?.(`host ${first.name} founds the cluster …`);
    const { replicaToken, operatorToken, fingerprint } = await first.installation.init();
    for (const host of others) {
      progress?.(`host ${host.name} joins …`);
      await host.installation.join(first.installation, replicaToken, '--replica');
    }
    this.operatorToken = operatorToken;
    const authority = join(tlsDirectory(first.installation.paths, 'worker'), 'ca.crt');
    copyFileSync(first.fromOutside(authority), this.authorityFile);
    await this.baton([
      'login',
      first.rented?.publicName ?? first.address,
      '--token',
      operatorToken,
      '--fingerprint',
      fingerprint,
    ]);
  }

  /** With the default settings. Resolves when the host serves. */
  async joinWorker(host: HostMachine): Promise<void> {
    const { token } = JSON.parse(await this.baton(['host', 'token', '--json'])) as { token: string };
    await host.create({});
    await host.installation.join(this.hosts[0].installation, token);
  }

  /** Runs a command at the switch. */
  get prefix(): readonly string[] {
    return this.#switch.prefix;
  }

  /** At the switch. @returns the standard output */
  shell(script: string): Promise<string> {
    return shell(this.prefix, script);
  }

  /** The operator's command line. Paths must be absolute. @returns the standard output */
  baton(args: readonly string[], signal?: AbortSignal): Promise<string> {
    const unset = ['TOKEN', 'CONTEXT', 'SERVER', 'DIR'].map((name) => `--unset=BATON_${name}`);
    const env = ['env', ...unset, `XDG_CONFIG_HOME=${join(this.directory, 'config')}`];
    const argv = [...this.prefix, ...env, process.execPath, batonProgram(), ...args];
    return execute(argv, `baton ${args[0]}`, signal);
  }

  /** For a process at the switch. */
  client(timeoutMs: number, hosts: readonly HostMachine[] = this.hosts): ApiClient {
    const servers = hosts.map(({ address }) => `${address}:${GRPC_PORT}`);
    const identity = new Trust(readFileSync(this.authorityFile, 'utf8'));
    return new ApiClient({ servers, identity, timeoutMs, token: this.operatorToken });
  }

  othersThan(host: HostMachine): HostMachine[] {
    return this.hosts.filter((other) => other !== host);
  }

  /**
   * Drops packets between a host and its peers, in both directions. The switch still reaches all.
   * @returns the repair, which returns the number of dropped packets
   */
  async cut(
    host: HostMachine,
    peers: readonly HostMachine[] = this.othersThan(host),
    lossPct = 100,
  ): Promise<() => Promise<number>> {
    await Promise.all([host.drop(peers, lossPct), ...peers.map((peer) => peer.drop([host], lossPct))]);
    return async () => {
      const counts = await Promise.all([host, ...peers].map((end) => end.stopDropping()));
      return counts.reduce((sum, count) => sum + count, 0);
    };
  }

  /** Kills the hosts, whatever their faults, and discards their disks. */
  close(): Promise<void> {
    return this.#switch.close();
  }
}
