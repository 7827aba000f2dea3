/**
 * Networks for sandboxes, made ahead: a start takes one. Each has one sandbox and is deleted after it.
 *
 *   SN1  a sandbox's address follows from its port, so that both belong to it alone, and stay unused as long
 *        after it (process/ports.ts).
 */
import { closeSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import type { SandboxSpec } from '../../../core/model/function.ts';
import { assert } from '../../../lib/assert.ts';
import { BatonError, explain, isBatonError } from '../../../lib/errors.ts';
import {
  howToOpen,
  NO_HOST_PORTS,
  opensAnyPort,
  opensPort,
  type HostPorts,
  type PublicPort,
} from '../../../lib/host-ports.ts';
import type { Logger } from '../../../ports/system.ts';
import { accepts } from '../../process/start/connecting.ts';
import type { PortCursor } from '../../process/ports.ts';
import { pathOfDescriptor, type Keeper } from '../keeper.ts';
import type { SysfsPlan } from '../kernel/mounts.ts';
import type { NetworkPlan } from '../kernel/networks.ts';
import { chooseAddresses, Addresses, macOf } from './addresses.ts';
import { Firewall } from './firewall.ts';
import { JailNames } from './names.ts';
import { Refusals } from './refusals.ts';
import { MISSING_PROGRAMS, ROUTES } from './scripts.ts';
import { callerOf, type Caller } from './services.ts';

/** A start is over by then; its sandbox needs the processor for its first requests. */
export const REST_MS = 100;
/**
 * Each removal makes the kernel search its tables of connections and TCP metrics, however few networks it
 * covers.
 */
export const GATHER_MS = 2_000;
/** Networks that are removed by one message to the kernel, whose size is limited. */
const REMOVED_AT_ONCE = 512;
/** Another worker of the host may create an interface of the same name at the same moment. */
const ATTEMPTS = 3;

export interface SandboxNetwork {
  /**
   * A descriptor of the namespace, and its path for other processes. Both are valid until the network is
   * released.
   */
  readonly namespace: number;
  readonly path: string;
  /** For the program's $PORT. */
  readonly port: number;
  /** IPv4; processes of this host reach the sandbox there, at any port. */
  readonly address: string;
}

/** A further port of this host that leads to the same port in a network. */
export interface ForwardedPort {
  readonly port: number;
  /** False until the rules have changed, and while nothing listens there. */
  readonly isForwarded: () => Promise<boolean>;
  readonly release: () => void;
}

/** The worker's keys of the same names. */
export interface NetworkSettings {
  /** Undefined: none. */
  readonly hostPorts?: HostPorts | undefined;
  /** Takes the function with which the worker closes further host ports while it runs. */
  readonly onClosePorts?: (close: (ports: readonly number[]) => Promise<void>) => void;
  /** Undefined: none. */
  readonly publicPorts?: readonly PublicPort[] | undefined;
  /** Takes the function with which the worker replaces them while it runs. */
  readonly onPublicPorts?: (set: (ports: readonly PublicPort[]) => Promise<void>) => void;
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
  /**
   * Data planes of other hosts reach sandboxes at their ports at this address; undefined: only this host
   * reaches them.
   */
  readonly host: string | undefined;
  /** The one address of this host for that; undefined: all. */
  readonly listenHost: string | undefined;
  /** For a trial: a name server on this port of 127.0.0.1 replaces the host's. */
  readonly nameServerPort?: number;
  readonly logger?: Logger | undefined;
}

export class SandboxNetworks {
  readonly refusals: Refusals = new Refusals(
    async () => (await this.#firewall?.refusals()) ?? [],
    () => this.hostPorts,
  );
  readonly #options: SandboxNetworksOptions;
  readonly #listenHost: string | undefined;
  readonly #ready: SandboxNetwork[] = [];
  /** Those that are ready or taken. */
  readonly #open = new Set<SandboxNetwork>();
  readonly #ended: SandboxNetwork[] = [];
  /** The namespace that /sys shows in all jails, and that of its peer. */
  readonly #model: number[] = [];
  #plan: NetworkPlan | undefined;
  #firewall: Firewall | undefined;
  #names: JailNames | undefined;
  #caller: Caller | undefined;
  #rest: NodeJS.Timeout | undefined;
  #gathering: NodeJS.Timeout | undefined;
  #refill: Promise<void> | undefined;
  #removal: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: SandboxNetworksOptions) {
    this.#options = options;
    this.#listenHost = options.host === undefined ? undefined : (options.listenHost ?? '0.0.0.0');
    options.onClosePorts?.((ports) => this.#closePorts(ports));
    options.onPublicPorts?.(async (ports) => this.#firewall?.setPublicPorts(ports));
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
    return this.#names?.resolvConf ?? '';
  }

  /** Follows the host's name servers until it is closed. @param write stores a new {@link resolvConf} */
  followNameServers(write: (resolvConf: string) => Promise<unknown>): void {
    this.#names?.follow(async (retired) => {
      await this.#firewall?.setRetiredServers(retired);
      await write(this.resolvConf);
    });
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
    return new Addresses(this.#prepared.range);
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
    this.#model.push(...(await keeper.call('makeModelNetwork')));
    while (this.#ready.length < this.#options.keep) this.#ready.push(await this.#make());
  }

  /** At once if one is ready. @throws BatonError `no-capacity` or `io` */
  async take(): Promise<SandboxNetwork> {
    this.#renewLater();
    return this.#ready.shift() ?? this.#make();
  }

  /** @throws BatonError `canceled` */
  sysfsOf({ port }: SandboxNetwork): SysfsPlan {
    const [network] = this.#model;
    if (network === undefined) throw new BatonError('canceled', 'the worker stopped');
    return { network, mac: macOf(port) };
  }

  /** Its sandbox is over. */
  release(network: SandboxNetwork): void {
    if (!this.#open.delete(network)) return;
    this.#ended.push(network);
    this.#removeLater();
  }

  /**
   * Narrows it to a function's `egress` and `hostPorts`, before the function's code runs. Functions can still
   * be called from there.
   * @throws BatonError `trial-failed` if the worker does not open one of the ports
   */
  async confine(network: SandboxNetwork, spec: Pick<SandboxSpec, 'egress' | 'hostPorts'>): Promise<void> {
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
    if (isShut) await this.#keeperOf(network).call('moveToGroup', network.port, this.#prepared.group + 1);
    if (wanted !== undefined && opensAnyPort(this.hostPorts))
      await this.#keeperOf(network).call('restrictHostPorts', network.namespace, wanted);
  }

  /** Its $PORT leads to another port, on which an image listens. */
  async redirect(network: SandboxNetwork, to: number): Promise<void> {
    await this.#keeperOf(network).call('redirect', network.namespace, network.port, to);
  }

  /** After its release, a network's descriptor and port may be those of another. */
  #keeperOf(network: SandboxNetwork): Keeper {
    if (!this.#open.has(network)) throw new BatonError('canceled', 'the sandbox has ended');
    return this.#options.keeper;
  }

  /** For a clone, which shares its template's network. @throws BatonError `no-capacity` */
  async forwardPort({ address }: SandboxNetwork): Promise<ForwardedPort> {
    const { ports } = this.#options;
    const port = await ports.take(this.#listenHost);
    await this.#firewall?.forward(port, address);
    const own = this.#listenHost ?? '';
    const host = isIPv4(own) && own !== '0.0.0.0' ? own : '127.0.0.1';
    const release = (): void => {
      ports.release(port);
      this.#firewall?.forward(port, undefined).catch(() => undefined);
    };
    return { port, isForwarded: () => accepts(host, port), release };
  }

  /** What is left ends with the keeper. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#rest);
    clearTimeout(this.#gathering);
    await Promise.all([this.#refill, this.#removal]);
    await this.#firewall?.close();
    this.#names?.close();
    const left = [...this.#open, ...this.#ended.splice(0)];
    this.#open.clear();
    for (const { namespace } of left) closeSync(namespace);
    for (const namespace of this.#model.splice(0)) closeSync(namespace);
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
    const { keeper, ports, hostNetworks = [], publicPorts = [], logger } = this.#options;
    const { gateway } = addresses;
    this.#names = new JailNames(this.#options, gateway);
    const nameServers = await this.#names.open();
    const direct = await this.#findCaller(gateway);
    const relayed = relayUrl === undefined ? undefined : await callerOf(relayUrl, gateway);
    this.#caller = relayed === undefined ? direct : { ...relayed, hosts: direct?.hosts ?? '' };
    const hostPorts = await this.#supportedHostPorts(addresses);
    const rules = {
      addresses,
      services: [...nameServers, ...(direct?.services ?? []), ...(relayed?.services ?? [])],
      hostPorts: hostPorts ?? NO_HOST_PORTS,
      hostNetworks,
      publicPorts,
      ports: ports.range,
      listenHost: this.#listenHost,
    };
    this.#firewall = new Firewall(keeper, rules, logger);
    await this.#firewall.load();
    this.#plan = { range: addresses.range, group: this.#firewall.group, hostPorts };
  }

  /** Jails work without host ports on a kernel that lacks their modules. */
  async #supportedHostPorts(addresses: Addresses): Promise<HostPorts | undefined> {
    const { keeper, hostPorts = NO_HOST_PORTS, logger } = this.#options;
    try {
      await keeper.call('tryLocalhost', addresses.range, hostPorts);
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

  #renewLater(): void {
    if (this.#isClosed) return;
    this.#rest ??= setTimeout(() => {
      this.#rest = undefined;
      this.#refill ??= this.#fill().finally(() => (this.#refill = undefined));
    }, REST_MS).unref();
  }

  #removeLater(): void {
    if (this.#isClosed) return;
    this.#gathering ??= setTimeout(() => {
      this.#gathering = undefined;
      void this.#remove();
    }, GATHER_MS).unref();
  }

  #remove(): Promise<void> {
    return (this.#removal ??= this.#removeEnded().finally(() => {
      this.#removal = undefined;
      if (this.#ended.length > 0) this.#removeLater();
      this.#renewLater();
    }));
  }

  async #fill(): Promise<void> {
    try {
      while (!this.#isClosed && this.#ready.length < this.#options.keep) this.#ready.push(await this.#make());
    } catch (error) {
      if (!this.#isClosed)
        this.#options.logger?.warn({ error: explain(error) }, 'cannot create a sandbox network');
    }
  }

  async #make(attempt = 1): Promise<SandboxNetwork> {
    const { keeper, ports } = this.#options;
    const port = await this.#takePort();
    let namespace: number | undefined;
    try {
      namespace = await keeper.call('makeNetwork', port, this.#prepared);
    } catch (error) {
      ports.release(port);
      if (attempt < ATTEMPTS && !this.#isClosed) return this.#make(attempt + 1);
      throw new BatonError('io', `cannot set up sandbox networking: ${explain(error)}`);
    }
    // Another worker uses this port. It stays reserved during the search, which therefore ends after one
    // cycle.
    if (namespace === undefined) return this.#make(attempt).finally(() => ports.release(port));
    if (this.#isClosed) {
      closeSync(namespace);
      throw new BatonError('canceled', 'the worker stopped');
    }
    const network = { namespace, path: pathOfDescriptor(namespace), port, address: this.addresses.of(port) };
    this.#open.add(network);
    return network;
  }

  /** @throws BatonError `no-capacity` */
  async #takePort(): Promise<number> {
    const { ports } = this.#options;
    try {
      return await ports.take(this.#listenHost);
    } catch (error) {
      if (!isBatonError(error, 'no-capacity')) throw error;
      await this.#remove();
      return ports.take(this.#listenHost);
    }
  }

  async #removeEnded(): Promise<void> {
    const { keeper, ports, logger } = this.#options;
    const ended = this.#ended.splice(0, REMOVED_AT_ONCE);
    if (ended.length === 0) return;
    try {
      await keeper.call('removeNetworks', ended, this.#prepared.group + 2);
    } catch (error) {
      logger?.warn({ error: explain(error) }, 'cannot remove sandbox networks');
    }
    for (const { port } of ended) ports.release(port);
  }
}
