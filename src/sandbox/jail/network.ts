/**
 * Networks for sandboxes, made ahead: a start takes one. Each has one sandbox and is deleted after it.
 *
 *   SN1  a sandbox's address follows from its port, so that both belong to it alone, and stay unused as long after it (PO1).
 */
import { randomInt } from 'node:crypto';
import { BatonError, explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import type { PortCursor } from '../process/ports.ts';
import type { Keeper } from './keeper.ts';
import { addressOf } from './network-addresses.ts';
import { FIND_UPLINKS, startForwarding } from './network-forwarding.ts';
import { rulesOf, type OpenService } from './network-rules.ts';
import {
  FOREIGN_ROUTES,
  loadRules,
  makeNetworks,
  MISSING_PROGRAMS,
  moveToGroup,
  NAMESPACES,
  removeNetworks,
  UNLOAD_RULES,
} from './network-scripts.ts';
import { callerOf, nameServersOf, type Caller } from './network-services.ts';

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

export interface SandboxNetworksOptions {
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
  readonly logger?: Logger | undefined;
}

interface Waiting {
  readonly resolve: (network: SandboxNetwork) => void;
  readonly reject: (error: unknown) => void;
}

export class SandboxNetworks {
  readonly #options: SandboxNetworksOptions;
  readonly #listenHost: string | undefined;
  /** Interfaces of this worker's sandboxes are in this group, without egress in the next, and at their end in the one after. */
  readonly #group: number = randomInt(1 << 20, 1 << 28) * 4;
  readonly #waiting: Waiting[] = [];
  #ready: SandboxNetwork[] = [];
  /** By port: whether data planes may know it. */
  readonly #ended = new Map<number, boolean>();
  #caller: Caller | undefined;
  #resolvConf = '';
  #rest: NodeJS.Timeout | undefined;
  #work: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: SandboxNetworksOptions) {
    this.#options = options;
    this.#listenHost = options.host === undefined ? undefined : (options.listenHost ?? '0.0.0.0');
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

  /** @throws BatonError `unsupported` that says what the host lacks */
  async prepare(): Promise<void> {
    const { keeper } = this.#options;
    const missing = (await keeper.run(MISSING_PROGRAMS)).split('\n').filter(Boolean);
    if (missing.length > 0) {
      const hint = 'install iproute2, nftables and util-linux';
      throw new BatonError('unsupported', `sandbox networks need ${missing.join(', ')}`, { hint });
    }
    const [foreign = ''] = (await keeper.run(FOREIGN_ROUTES)).split('\n');
    if (foreign !== '') {
      const hint = 'move the other network to a different address range';
      throw new BatonError(
        'unsupported',
        `a route on this host overlaps the sandbox address range: ${foreign}`,
        {
          hint,
        },
      );
    }
    const names = nameServersOf(await keeper.run('cat /etc/resolv.conf || true'));
    this.#resolvConf = names.resolvConf;
    this.#caller = await this.#findCaller();
    await this.#loadRules([...names.services, ...(this.#caller?.services ?? [])]);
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

  /** Takes its egress away, before its sandbox starts. Functions can still be called from there. */
  async shut({ port }: SandboxNetwork): Promise<void> {
    await this.#options.keeper.run(moveToGroup(port, this.#group + 1));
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
    for (const { reject } of this.#waiting.splice(0))
      reject(new BatonError('canceled', 'the worker stopped'));
  }

  async #findCaller(): Promise<Caller | undefined> {
    const { callerUrl, logger } = this.#options;
    if (callerUrl === undefined) return undefined;
    try {
      return await callerOf(callerUrl);
    } catch (error) {
      logger?.warn(
        { callerUrl, error: explain(error) },
        'callerUrl has no IPv4 address; functions may be unable to reach it',
      );
      return { url: callerUrl, hosts: '', services: [] };
    }
  }

  async #loadRules(services: readonly OpenService[]): Promise<void> {
    const { keeper, ports } = this.#options;
    const [open, shut] = [this.#group, this.#group + 1];
    const table = `baton-${open}`;
    try {
      const uplinks = (await keeper.run(FIND_UPLINKS)).split('\n').filter(Boolean);
      await keeper.run(startForwarding(uplinks));
      const rules = rulesOf({
        table,
        open,
        shut,
        services,
        ports: ports.range,
        uplinks,
        listenHost: this.#listenHost,
      });
      await keeper.run(loadRules(table, [open, shut], rules));
      await keeper.atEnd(UNLOAD_RULES);
      // Another worker of this host may have ended as the last one before these rules were there.
      await keeper.run(startForwarding(uplinks));
    } catch (error) {
      throw new BatonError('unsupported', 'cannot install the sandbox firewall rules on this host', {
        cause: error,
        hint: 'it needs Linux 5.12, nftables 1.0 and the CAP_NET_ADMIN capability',
      });
    }
  }

  get #lacking(): number {
    return Math.min(BATCH, this.#waiting.length || this.#options.keep - this.#ready.length);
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
        await this.#run(makeNetworks(ports, this.#group));
        return ports.map((port) => ({ path: `${NAMESPACES}/${port}`, port, address: addressOf(port) }));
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
    await this.#run(removeNetworks(ports, this.#group + 2));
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
