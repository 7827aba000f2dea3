/**
 * The network and mount namespace that a testbed's hosts hang on. Its end removes them, also if this process
 * is killed.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { assert } from '../../../src/lib/assert.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { hold, shell } from './shell.ts';

/** TEST-NET-1 (RFC 5737). Each testbed has its own, which is connected to nothing else. */
export const NETWORK = '192.0.2';
export const SWITCH_ADDRESS: string = `${NETWORK}.100`;

/** A second network, on which the switch itself has no address. */
export const PRIVATE_NETWORK = '10.0.0';

export interface SwitchOptions {
  /** Uses the network namespace of this process. */
  readonly isHere?: boolean;
  /** For callers at the switch. */
  readonly address?: string;
  /** A script that runs when it closes. */
  readonly tearDown?: string;
}

const hexBytes = (address: string): string[] =>
  address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'));
const linkTo = (address: string): string => `to-${hexBytes(address).join('')}`;
const isPrivate = (address: string): boolean => address.startsWith(`${PRIVATE_NETWORK}.`);
const bridgeOf = (address: string): string => (isPrivate(address) ? 'br1' : 'br0');

export class Switch {
  #holder: ChildProcess | undefined;
  readonly #running = new Set<Promise<string>>();
  /** The holders of the namespaces that {@link plugIn} created. */
  readonly #networks: ChildProcess[] = [];
  readonly #addresses = new Set<string>();

  async open({ isHere = false, address, tearDown }: SwitchOptions = {}): Promise<void> {
    assert(!isHere || Object.keys(networkInterfaces()).length === 0, 'the network namespace is new');
    this.#holder = await hold(
      ['unshare', '--mount', ...(isHere ? [] : ['--net'])],
      `ip link set lo up
      ip link add br0 address 02:00:00:00:00:01 up type bridge
      ip link add br1 address 02:00:00:00:00:02 up type bridge
      ${address === undefined ? '' : `ip address add ${address}/24 dev br0`}`,
      tearDown,
    );
  }

  get prefix(): readonly string[] {
    if (this.#holder === undefined) throw new BatonError('unavailable', 'the testbed is not running');
    return ['nsenter', '--target', `${this.#holder.pid}`, '--net', '--mount'];
  }

  /** For a script whose effect the tear-down must undo. */
  shell(script: string): Promise<string> {
    const running = shell(this.prefix, script).finally(() => this.#running.delete(running));
    this.#running.add(running);
    return running;
  }

  /**
   * Connects a network namespace, which takes the address from an earlier one. The MAC address follows from
   * it, so ARP caches stay valid.
   * @param holder a process in the namespace. Undefined: the switch creates one
   * @returns the namespace's file
   */
  async plugIn(address: string, holder?: ChildProcess): Promise<string> {
    await this.unplug(address);
    const { pid } = holder ?? (await this.#createNetwork());
    const device = isPrivate(address) ? 'eth1' : 'eth0';
    const peer = `name ${device} address 02:00:${hexBytes(address).join(':')} netns ${pid}`;
    await this.shell(`ip link add ${linkTo(address)} master ${bridgeOf(address)} up type veth peer ${peer}`);
    this.#addresses.add(address);
    const network = `/proc/${pid}/ns/net`;
    await shell(
      ['nsenter', `--net=${network}`],
      `ip link set lo up; ip link set ${device} up; ip address add ${address}/24 dev ${device}`,
    );
    return network;
  }

  async #createNetwork(): Promise<ChildProcess> {
    const holder = await hold(['unshare', '--net'], ':');
    this.#networks.push(holder);
    return holder;
  }

  /** Removes the link. No connection is closed. */
  async unplug(address: string): Promise<void> {
    if (this.#addresses.delete(address)) await this.shell(`ip link delete ${linkTo(address)}`);
  }

  /** The link stays up while its packets are dropped. */
  async setPackets(address: string, state: 'forwarded' | 'dropped'): Promise<void> {
    await this.shell(
      `ip link set ${linkTo(address)} ${state === 'dropped' ? 'nomaster' : `master ${bridgeOf(address)}`}`,
    );
  }

  async close(): Promise<void> {
    for (const network of this.#networks.splice(0)) network.stdin?.end();
    const holder = this.#holder;
    this.#holder = undefined;
    await Promise.allSettled(this.#running);
    if (holder === undefined || holder.exitCode !== null || holder.signalCode !== null) return;
    holder.stdin?.end();
    await once(holder, 'exit');
  }
}
