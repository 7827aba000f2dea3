/**
 * Networks for sandboxes, made ahead: a start takes one. Each has one sandbox and is deleted after it.
 *
 *   SN1  a sandbox's address follows from its port, so that both belong to it alone, and stay unused as long after it (PO1).
 */
import type { SandboxSpec } from '../../core/model/function.ts';
import { assert } from '../../lib/assert.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { howToOpen, NO_HOST_PORTS, opensAnyPort, opensPort, type HostPorts } from '../../lib/host-ports.ts';
import type { Logger } from '../../ports/system.ts';
import type { PortCursor } from '../process/ports.ts';
import type { Keeper } from './keeper.ts';
import { chooseAddresses, type Addresses } from './network-addresses.ts';
import { Firewall } from './network-firewall.ts';
import { restrictTo } from './network-localhost.ts';
import { Refusals } from './network-refusals.ts';
import type { Relay } from './network-relay.ts';
import {
  makeNetworks,
  MISSING_PROGRAMS,
  moveToGroup,
  NAMESPACES,
  removeNetworks,
  ROUTES,
  tryLocalhost,
  type NetworkPlan,
} from './network-scripts.ts';
import { callerOf, DNS_PORT, nameServersOf, openNameServers, type Caller } from './network-services.ts';

/** A start is over by then; its sandbox needs the processor for its first requests. */
export const REST_MS = 100;
/** So that a start does not wait for many others' networks. */
const BATCH = 8;
/** Another program of the host may have the interfaces' names. */
const ATTEMPTS = 3;

export interface SandboxNetwork {
  /** Of the namespace, among the keeper's mounts. */
  readonly path: string;
  /** For the program's $PORT. */
  readonly port: number;
  /** IPv4; processes of this host reach the sandbox there, at any port. */
  readonly address: string;
}

/** The worker's keys of the same names. */
export interface NetworkSettings {
  /** Undefined: none. */
  readonly hostPorts?: HostPorts | undefined;
  /** Takes the function with which the worker closes further host ports while it runs. */
  readonly onClosePorts?: (close: (ports: readonly number[]) => Promise<void>) => void;
  readonly hostNetworks?: readonly string[] | undefined;
  /** Undefined: a range that the host does not route. */
  readonly sandboxNetwork?: string | undefined;
}

export interface SandboxNetworksOptions extends NetworkSettings {
  readonly keeper: Keeper;
  /** How many are made in advance. */
  readonly keep: number;
  readonly ports: PortCursor;
  /** Where functions call each other, as the host reaches it. */
  readonly callerUrl: string | undefined;
  /** Data planes of other hosts reach sandboxes at their ports at this address; undefined: only this host reaches them. */
  readonly host: string | undefined;
  /** The one address of this host for that; undefined: all. */
  readonly listenHost: string | undefined;
  /** For a trial: a name server on this port of 127.0.0.1 replaces the host's. */
  readonly nameServerPort?: number;
  readonly logger?: Logger | undefined;
}

interface Waiting {
  readonly resolve: (network: SandboxNetwork) => void;
  readonly reject: (error: unknown) => void;
}

export class SandboxNetworks {
  readonly refusals: Refusals = new Refusals(
    async () => (await this.#firewall?.refusals()) ?? [],
    () => this.hostPorts,
  );
  readonly #options: SandboxNetworksOptions;
  readonly #listenHost: string | undefined;
  readonly #waiting: Waiting[] = [];
  #ready: SandboxNetwork[] = [];
  /** By port: whether data planes may know it. */
  readonly #ended = new Map<number, boolean>();
  #plan: NetworkPlan | undefined;
  #firewall: Firewall | undefined;
  #relays: readonly Relay[] = [];
  #caller: Caller | undefined;
  #resolvConf = '';
  #rest: NodeJS.Timeout | undefined;
  #work: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: SandboxNetworksOptions) {
    this.#options = options;
    this.#listenHost = options.host === undefined ? undefined : (options.listenHost ?? '0.0.0.0');
    options.onClosePorts?.((ports) => this.#closePorts(ports));
  }

  /** Only for a worker that opens all ports with exceptions. */
  async #closePorts(ports: readonly number[]): Promise<void> {
    const { hostPorts } = this;
    if ('only' in hostPorts) return;
    const except = [...new Set([...hostPorts.except, ...ports])].toSorted((a, b) => a - b);
    await this.#firewall?.setClosedPorts(except);
    this.#plan = { ...this.#prepared, hostPorts: { except } };
  }

  /** For /etc/resolv.conf in sandboxes. */
  get resolvConf(): string {
    return this.#resolvConf;
  }

  /** The callers' address as code in sandboxes reaches it. */
  get callerUrl(): string | undefined {
    return this.#caller?.url;
  }

  /** For /etc/hosts in sandboxes without egress, which have no name servers. */
  get callerHosts(): string {
    return this.#caller?.hosts ?? '';
  }

  /** The ports that are really open, once it is prepared. */
  get hostPorts(): HostPorts {
    return this.#plan?.hostPorts ?? NO_HOST_PORTS;
  }

  get addresses(): Addresses {
    return this.#prepared.addresses;
  }

  get #prepared(): NetworkPlan {
    assert(this.#plan !== undefined, 'the networks are prepared');
    return this.#plan;
  }

  /**
   * @param relayUrl the worker's relay for calls, which sandboxes then use instead of `callerUrl`
   * @throws BatonError `unsupported` that says what the host lacks
   */
  async prepare(relayUrl?: string): Promise<void> {
    const { keeper } = this.#options;
    const missing = (await keeper.run(MISSING_PROGRAMS)).split('\n').filter(Boolean);
    if (missing.length > 0) {
      const hint = 'install iproute2, nftables and util-linux';
      throw new BatonError('unsupported', `sandbox networks need ${missing.join(', ')}`, { hint });
    }
    await this.#loadRules(chooseAddresses(await keeper.run(ROUTES), this.#options.sandboxNetwork), relayUrl);
    while (this.#ready.length < this.#options.keep) this.#ready.push(...(await this.#make(this.#lacking)));
  }

  /** At once if one is ready. @throws BatonError `no-capacity` or `io` */
  async take(): Promise<SandboxNetwork> {
    const ready = this.#ready.shift();
    if (ready === undefined)
      return new Promise((resolve, reject) => {
        this.#waiting.push({ resolve, reject });
        this.#begin();
      });
    this.#beginLater();
    return ready;
  }

  /**
   * Its sandbox is over.
   * @param wasTold data planes may still know its address, which then stays unused for ten minutes
   */
  release({ port }: SandboxNetwork, wasTold: boolean): void {
    this.#ended.set(port, wasTold);
    this.#beginLater();
  }

  /**
   * Narrows it to a function's `egress` and `hostPorts`, before the function's code runs. Functions can still be called from there.
   * @throws BatonError `trial-failed` if the worker does not open one of the ports
   */
  async confine(
    { path, port }: SandboxNetwork,
    spec: Pick<SandboxSpec, 'egress' | 'hostPorts'>,
  ): Promise<void> {
    const { keeper } = this.#options;
    const isShut = spec.egress === 'none';
    const wanted = spec.hostPorts ?? (isShut ? [] : undefined);
    const closed = wanted?.find((one) => !opensPort(this.hostPorts, one));
    if (closed !== undefined) {
      const fix =
        'only' in this.hostPorts
          ? howToOpen(closed, this.hostPorts.only)
          : 'the worker’s hostPorts excludes it, as it does baton’s own ports';
      throw new BatonError('trial-failed', `hostPorts: the worker does not open port ${closed}; ${fix}`);
    }
    if (isShut) await keeper.run(moveToGroup(port, this.#prepared.group + 1));
    if (wanted !== undefined && opensAnyPort(this.hostPorts))
      await keeper.runBeside(`nsenter --net=${path} nft '${restrictTo(wanted)}'`);
  }

  /** Its $PORT leads to another port, on which an image listens. */
  async redirect({ path, port }: SandboxNetwork, to: number): Promise<void> {
    const rules =
      'add table ip baton; add chain ip baton exposed { type nat hook prerouting priority dstnat; }; ' +
      `add rule ip baton exposed iifname eth0 tcp dport ${port} dnat to :${to}`;
    await this.#options.keeper.run(`nsenter --net=${path} nft '${rules}'`);
  }

  /** What is left ends with the keeper. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#rest);
    await this.#work;
    await this.#firewall?.close();
    for (const relay of this.#relays) relay.close();
    this.#relays = [];
    for (const { reject } of this.#waiting.splice(0))
      reject(new BatonError('canceled', 'the worker stopped'));
  }

  async #findCaller(gateway: string): Promise<Caller | undefined> {
    const { callerUrl, logger } = this.#options;
    if (callerUrl === undefined) return undefined;
    try {
      return await callerOf(callerUrl, gateway);
    } catch (error) {
      logger?.warn(
        { callerUrl, error: explain(error) },
        'callerUrl has no IPv4 address; functions reach it only through BATON_URL',
      );
      return { url: callerUrl, hosts: '', services: [] };
    }
  }

  async #loadRules(addresses: Addresses, relayUrl: string | undefined): Promise<void> {
    const { keeper, ports, hostNetworks = [], nameServerPort, logger } = this.#options;
    const { gateway } = addresses;
    const resolvConf = nameServerPort === undefined ? await keeper.run('cat /etc/resolv.conf || true') : '';
    const servers = nameServersOf(resolvConf, gateway);
    const dns = await openNameServers(servers, { gateway, port: nameServerPort ?? DNS_PORT });
    this.#resolvConf = servers.resolvConf;
    this.#relays = dns.relays;
    const direct = await this.#findCaller(gateway);
    const relayed = relayUrl === undefined ? undefined : await callerOf(relayUrl, gateway);
    this.#caller = relayed === undefined ? direct : { ...relayed, hosts: direct?.hosts ?? '' };
    const hostPorts = await this.#supportedHostPorts(addresses);
    const rules = {
      addresses,
      services: [...dns.services, ...(direct?.services ?? []), ...(relayed?.services ?? [])],
      hostPorts: hostPorts ?? NO_HOST_PORTS,
      hostNetworks,
      ports: ports.range,
      listenHost: this.#listenHost,
    };
    this.#firewall = new Firewall(keeper, rules, logger);
    await this.#firewall.load();
    this.#plan = { addresses, group: this.#firewall.group, hostPorts };
  }

  /** Jails work without host ports on a kernel that lacks their modules. */
  async #supportedHostPorts(addresses: Addresses): Promise<HostPorts | undefined> {
    const { keeper, hostPorts = NO_HOST_PORTS, logger } = this.#options;
    try {
      await keeper.run(tryLocalhost(addresses, hostPorts));
      return hostPorts;
    } catch (error) {
      if (opensAnyPort(hostPorts))
        logger?.warn(
          { error: explain(error) },
          'hostPorts has no effect: it needs the kernel modules nft_socket and nft_dup_ipv4',
        );
      return undefined;
    }
  }

  get #lacking(): number {
    return Math.min(BATCH, this.#waiting.length + this.#options.keep - this.#ready.length);
  }

  #beginLater(): void {
    this.#rest ??= setTimeout(() => this.#begin(), REST_MS).unref();
  }

  #begin(): void {
    clearTimeout(this.#rest);
    this.#rest = undefined;
    this.#work ??= this.#renew().finally(() => {
      this.#work = undefined;
      if (this.#waiting.length > 0 && !this.#isClosed) this.#begin();
      else if (this.#ended.size > 0 && !this.#isClosed) this.#beginLater();
    });
  }

  /** Starts that wait go first. */
  async #renew(): Promise<void> {
    try {
      while (!this.#isClosed && this.#lacking > 0) {
        this.#ready.push(...(await this.#make(this.#lacking)));
        for (const { resolve } of this.#waiting.splice(0, this.#ready.length))
          resolve(this.#ready.shift() as SandboxNetwork);
        if (this.#waiting.length === 0) await this.#removeEnded();
      }
      await this.#removeEnded();
    } catch (error) {
      this.#options.logger?.warn({ error: explain(error) }, 'cannot create a sandbox network');
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    }
  }

  async #make(count: number): Promise<readonly SandboxNetwork[]> {
    for (let attempt = 1; ; attempt++) {
      const ports = await this.#takePorts(count);
      try {
        await this.#run(makeNetworks(ports, this.#prepared));
        return ports.map((port) => ({
          path: `${NAMESPACES}/${port}`,
          port,
          address: this.addresses.of(port),
        }));
      } catch (error) {
        for (const port of ports) this.#options.ports.release(port);
        if (attempt === ATTEMPTS) throw error;
      }
    }
  }

  /** As many as there are. @throws BatonError `no-capacity` if there is none */
  async #takePorts(count: number): Promise<readonly number[]> {
    const ports: number[] = [];
    try {
      while (ports.length < count) ports.push(await this.#options.ports.take(this.#listenHost));
    } catch (error) {
      if (ports.length === 0) throw error;
    }
    return ports;
  }

  async #removeEnded(): Promise<void> {
    const ended = [...this.#ended];
    if (ended.length === 0) return;
    this.#ended.clear();
    const ports = ended.map(([port]) => port);
    await this.#run(removeNetworks(ports, this.#prepared.group + 2));
    for (const [port, wasTold] of ended) this.#options.ports.release(port, wasTold);
  }

  async #run(script: string): Promise<void> {
    try {
      await this.#options.keeper.runBeside(script);
    } catch (error) {
      throw new BatonError('io', `cannot set up sandbox networking: ${explain(error)}`);
    }
  }
}
