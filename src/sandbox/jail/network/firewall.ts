/**
 * A worker's table in the host's packet filter. It follows the host's forwarding, default routes and IPv6
 * listeners while the worker runs.
 */
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { BatonError, explain } from '../../../lib/errors.ts';
import { opensAnyPort, type PublicPort } from '../../../lib/host-ports.ts';
import type { Logger } from '../../../ports/system.ts';
import { quoted, type Keeper } from '../keeper.ts';
import { INTERFACE, TRIAL_INTERFACE } from './addresses.ts';
import { FIND_UPLINKS, HOST_FORWARDS, notForwarding, startForwarding } from './forwarding.ts';
import { Ipv6Services } from './ipv6-services.ts';
import type { Refusal } from './refusals.ts';
import { RelayQuota } from './relay.ts';
import { names, publicElements, rulesOf, type RulesOptions } from './rules.ts';
import { changeRules, DEFAULT_ROUTES, loadRules, UNLOAD_RULES } from './scripts.ts';
import { portElements } from './port-ranges.ts';

const REFRESH_MS = 500;

export type FirewallOptions = Omit<RulesOptions, 'table' | 'open' | 'shut' | 'uplinks' | 'exits'>;

export class Firewall {
  /**
   * Interfaces of this worker's sandboxes are in this group, without egress in the next, and at their end in
   * the one after.
   */
  readonly group: number = randomInt(1 << 20, 1 << 28) * 4;
  readonly #table = `${INTERFACE}${this.group}`;
  readonly #keeper: Keeper;
  readonly #options: FirewallOptions;
  readonly #logger: Logger | undefined;
  readonly #ipv6: Ipv6Services | undefined;
  /** The host's `ip_forward` and its default routes, as the table has them. */
  #forwards = '';
  #routes = '';
  #uplinks: readonly string[] = [];
  #publicPorts: readonly PublicPort[];
  #timer: NodeJS.Timeout | undefined;
  #refresh: Promise<void> | undefined;
  #isClosed = false;

  constructor(keeper: Keeper, options: FirewallOptions, logger: Logger | undefined) {
    this.#keeper = keeper;
    this.#options = options;
    this.#logger = logger;
    this.#publicPorts = options.publicPorts;
    this.#ipv6 = opensAnyPort(options.hostPorts)
      ? new Ipv6Services(options.hostPorts, new RelayQuota())
      : undefined;
  }

  /** @throws BatonError `unsupported` */
  async load(): Promise<void> {
    const keeper = this.#keeper;
    const [table, open, shut] = [this.#table, this.group, this.group + 1];
    try {
      this.#forwards = await keeper.run(HOST_FORWARDS);
      this.#routes = defaultRoutesIn(this.#routeTable());
      const [uplinks, exits] = [await this.#lines(FIND_UPLINKS), await this.#lines(DEFAULT_ROUTES)];
      this.#uplinks = uplinks;
      await keeper.run(startForwarding(uplinks));
      const rules = rulesOf({ ...this.#options, table, open, shut, uplinks, exits });
      await keeper.run(loadRules(table, [open, shut], rules));
      await keeper.atEnd(UNLOAD_RULES);
      // Another worker of this host may have ended as the last one before these rules were there.
      await keeper.run(startForwarding(uplinks));
      await this.#followListeners();
    } catch (error) {
      throw new BatonError('unsupported', 'cannot install the sandbox firewall rules on this host', {
        cause: error,
        hint: 'it needs Linux 5.12, nftables 1.0 and the CAP_NET_ADMIN capability',
      });
    }
    this.#schedule();
  }

  /** Opens all host ports except these, for running sandboxes too. */
  setClosedPorts(ports: readonly number[]): Promise<void> {
    return this.#replace('set', 'host_ports', portElements({ except: ports }));
  }

  /** For running sandboxes too. */
  async setPublicPorts(ports: readonly PublicPort[]): Promise<void> {
    if (isDeepStrictEqual(ports, this.#publicPorts)) return;
    for (const [name, elements] of Object.entries(publicElements(ports)))
      await this.#replace('set', name, elements);
    this.#publicPorts = ports;
  }

  /** Leads the DNS queries for these addresses to the relay. */
  setRetiredServers(addresses: readonly string[]): Promise<void> {
    return this.#replace('set', 'retired_servers', addresses);
  }

  /**
   * Leads a port of this host to the same port at the address of a jail. It launches no program: the `nft`
   * that owns the table gets a line.
   * @param address undefined: no longer
   */
  async forward(port: number, address: string | undefined): Promise<void> {
    const map = `element inet ${this.#table} clone_ports`;
    const change =
      address === undefined ? `delete ${map} { ${port} }` : `add ${map} { ${port} : ${address} }`;
    await this.#keeper.run(changeRules(quoted(change)));
  }

  /** Those of the last minute. */
  async refusals(): Promise<readonly Refusal[]> {
    const listing = await this.#keeper.runBeside(`nft -n list set inet ${this.#table} refused`);
    return Array.from(
      listing.matchAll(/([\d.]+) \. ([\d.]+) \. (\d+)/g),
      ([, sender = '', to = '', port]) => ({
        sender,
        host: to === this.#options.addresses.closed ? 'localhost' : to,
        port: Number(port),
      }),
    );
  }

  /** The table ends with the keeper. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#refresh;
    this.#ipv6?.close();
  }

  #schedule(): void {
    if (!this.#isClosed) this.#timer = setTimeout(() => (this.#refresh = this.#follow()), REFRESH_MS).unref();
  }

  async #follow(): Promise<void> {
    try {
      await this.#followListeners();
      await this.#followRoutes(defaultRoutesIn(this.#routeTable()));
      await this.#followForwarding(interfacesIn(readFileSync(this.#keeper.networkFile('dev'), 'latin1')));
    } catch (error) {
      this.#logger?.warn({ error: explain(error) }, 'cannot update the sandbox firewall rules');
    }
    this.#schedule();
  }

  async #followListeners(): Promise<void> {
    const relays = await this.#ipv6?.update();
    if (relays === undefined) return;
    const pairs = Array.from(relays, ([port, relay]) => `${port} : ${relay}`);
    await this.#replace('map', 'ipv6_relays', pairs);
  }

  async #followRoutes(routes: string): Promise<void> {
    if (routes === this.#routes) return;
    await this.#replace('set', 'exits', names(await this.#lines(DEFAULT_ROUTES)));
    this.#routes = routes;
  }

  /**
   * A write to `ip_forward` changes all interfaces: the host becomes a router, or stops forwarding for
   * sandboxes too. NetworkManager resets a single interface whenever it activates its connection, and a new
   * interface begins without forwarding.
   */
  async #followForwarding(present: readonly string[]): Promise<void> {
    const forwards = await this.#keeper.run(HOST_FORWARDS);
    const needed = [...new Set([...this.#uplinks, ...present])];
    const interfaces = forwards.trim() === '0' ? await this.#lines(notForwarding(needed)) : [];
    if (forwards === this.#forwards && interfaces.length === 0) return;
    const uplinks = await this.#lines(FIND_UPLINKS);
    await this.#replace('set', 'uplinks', names(uplinks));
    await this.#keeper.run(startForwarding(uplinks));
    this.#forwards = forwards;
    this.#uplinks = uplinks;
    if (interfaces.length > 0) this.#logger?.info({ interfaces }, 'enabled forwarding for sandboxes');
  }

  async #replace(kind: 'set' | 'map', name: string, elements: readonly string[]): Promise<void> {
    const target = `inet ${this.#table} ${name}`;
    const add = elements.length === 0 ? '' : `; add element ${target} { ${elements.join(', ')} }`;
    await this.#keeper.run(changeRules(quoted(`flush ${kind} ${target}${add}`)));
  }

  /** The main table, read without starting a process or waking a thread. */
  #routeTable(): string {
    return readFileSync(this.#keeper.networkFile('route'), 'latin1');
  }

  async #lines(script: string): Promise<readonly string[]> {
    return (await this.#keeper.run(script)).split('\n').filter(Boolean);
  }
}

function defaultRoutesIn(table: string): string {
  return table.match(/^\S+\t0{8}\t/gm)?.join() ?? '';
}

/**
 * Those that may lead to other hosts. The main routing table does not show them all: a VPN often has a table
 * of its own.
 */
function interfacesIn(devices: string): string[] {
  const all = devices.match(/[^\s:]+(?=:)/g) ?? [];
  return all.filter(
    (name) => name !== 'lo' && !name.startsWith(INTERFACE) && !name.startsWith(TRIAL_INTERFACE),
  );
}
