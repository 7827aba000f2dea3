/**
 * A host and what is around it, as network namespaces that are connected to each other and to nothing else:
 * the machine's own network has no part in it. They end with the test.
 */
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { NetworkSettings } from '../../../src/sandbox/jail/network/network.ts';

const PEER = fileURLToPath(new URL('./peer.mjs', import.meta.url));
const NETWORKS = fileURLToPath(new URL('./networks.mjs', import.meta.url));
const run = promisify(execFile);

export const HOST = '203.0.113.10';
/** Another host of the same network, with a data plane. */
export const NEIGHBOUR = '203.0.113.1';
export const INTERNET = '198.51.100.5';
/** Where a cloud would have its metadata service. */
export const LINK_LOCAL = '169.254.77.1';
/** A host behind this one, in a network that only this host is in. */
export const PRIVATE = '10.77.0.2';

/** Whether this machine lets the test make network namespaces, and has the programs. */
export const isAllowed: boolean =
  spawnSync('unshare', ['--mount', '--net', 'sh', '-c', 'ip link set lo up && nft list tables && flock 0 </'])
    .status === 0;

/** A network namespace: its path, or what comes before a command that runs in it. */
type Place = string | readonly string[];

const enter = (at: Place): readonly string[] => (typeof at === 'string' ? ['nsenter', `--net=${at}`] : at);

export class Machine {
  readonly #processes: ChildProcess[] = [];
  readonly #folders: string[] = [];
  /** Paths of their namespaces. */
  host = '';
  outside = '';
  private = '';

  async start(): Promise<void> {
    const [host, outside, beyond] = await Promise.all([this.#hold(), this.#hold(), this.#hold()]);
    this.host = `/proc/${host}/ns/net`;
    this.outside = `/proc/${outside}/ns/net`;
    this.private = `/proc/${beyond}/ns/net`;
    await shell(
      this.host,
      `ip link add eth0 type veth peer name eth0 netns ${outside} && ip link add eth1 type veth peer name eth0 netns ${beyond} &&
       ip link set lo up && ip link set eth0 up && ip link set eth1 up &&
       ip addr add ${HOST}/24 dev eth0 && ip addr add 10.77.0.1/24 dev eth1`,
    );
    await shell(
      this.outside,
      `ip link set lo up && ip link set eth0 up && ip addr add ${INTERNET}/32 dev lo &&
       ip addr add ${NEIGHBOUR}/24 dev eth0 && ip addr add ${LINK_LOCAL}/16 dev eth0 &&
       ip route add 10.77.0.0/24 via ${HOST}`,
    );
    await shell(
      this.private,
      `ip link set eth0 up && ip addr add ${PRIVATE}/24 dev eth0 && ip route add default via 10.77.0.1`,
    );
    await shell(this.host, `ip route add default via ${NEIGHBOUR} && ip route add 169.254.0.0/16 dev eth0`);
  }

  /** @returns the id of a process in a new namespace */
  async #hold(): Promise<number> {
    const held = this.#spawn(['unshare', '--net'], ['sh', '-c', 'echo ready; read end']);
    await once(held.stdout as NodeJS.ReadableStream, 'data');
    return held.pid ?? 0;
  }

  /** Starts servers; places as in peer.mjs. */
  async serve(at: Place, ...places: readonly string[]): Promise<void> {
    await this.launch(at, [process.execPath, PEER, 'serve', ...places]);
  }

  /** Starts a program that ends with its stdin. @returns its first output */
  async launch(at: Place, command: readonly string[]): Promise<string> {
    return String(await once(this.#spawn(at, command).stdout as NodeJS.ReadableStream, 'data'));
  }

  /** Starts a worker's networks on the host. @returns a sandbox's place, with its own resolv.conf */
  async sandbox(resolvConf: string, settings: NetworkSettings = {}): Promise<Place> {
    const folder = mkdtempSync(join(tmpdir(), 'baton-machine-'));
    this.#folders.push(folder);
    writeFileSync(join(folder, 'resolv.conf'), resolvConf);
    const command = [process.execPath, NETWORKS, folder, JSON.stringify(settings)];
    return JSON.parse(await this.launch(this.host, command)) as Place;
  }

  /**
   * Of the last {@link sandbox}: the host's `resolv.conf`, or `sandbox.conf.next`, which new jails get after
   * a change.
   */
  fileOf(name: string): string {
    return join(this.#folders.at(-1) ?? '', name);
  }

  #spawn(at: Place, command: readonly string[]): ChildProcess {
    const [file = '', ...args] = [...enter(at), ...command];
    const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#processes.push(child);
    return child;
  }

  async close(): Promise<void> {
    await Promise.all(
      this.#processes.map(async (child) => {
        const ended = child.exitCode === null ? once(child, 'exit') : undefined;
        child.stdin?.end();
        await ended;
      }),
    );
    for (const folder of this.#folders) rmSync(folder, { recursive: true });
  }
}

/** Runs shell commands there. @returns what they wrote */
export async function shell(at: Place, commands: string): Promise<string> {
  const [file, ...args] = [...enter(at), 'sh', '-c', commands];
  return (await run(file, args)).stdout;
}

/** What answers a process there, by the names of the places. */
export async function ask(
  at: Place,
  ...places: readonly string[]
): Promise<Readonly<Record<string, string>>> {
  const [file = '', ...args] = [...enter(at), process.execPath, PEER, 'ask', ...places];
  return JSON.parse((await run(file, args)).stdout) as Record<string, string>;
}
