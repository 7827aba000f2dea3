/**
 * The name servers of jails, which follow the host's. Jails query those of the worker's start directly,
 * without the limits of the relay. Later ones are relayed. Many programs read resolv.conf only once, so the
 * address of a server that the host has dropped then leads to the relay.
 *
 * Servers on loopback, such as systemd-resolved and Docker's 127.0.0.11, and servers with only an IPv6
 * address are always relayed, over UDP and TCP. A running image keeps its search domains.
 */
import { explain } from '../../../lib/errors.ts';
import type { Logger } from '../../../ports/system.ts';
import type { Keeper } from '../keeper.ts';
import { RELAY_HOST, RelayQuota, relayTcp, relayUdp, type Relay, type Target } from './relay.ts';
import { DNS_PORT, nameServersOf, type NameServers, type OpenService } from './services.ts';

const CHECK_MS = 2_000;
/** It starts no process. */
const READ = String.raw`while IFS= read -r line || [ -n "$line" ]; do printf '%s\n' "$line"; done </etc/resolv.conf || true`;

interface Options {
  readonly keeper: Keeper;
  /** For a trial: a name server on this port of 127.0.0.1 replaces the host's. */
  readonly nameServerPort?: number;
  readonly logger?: Logger | undefined;
}

/** @param retired the direct servers that the host no longer uses */
type OnChange = (retired: readonly string[]) => Promise<void>;

export class JailNames {
  readonly #options: Options;
  readonly #gateway: string;
  readonly #relays: Relay[] = [];
  #servers: NameServers = { direct: [], relayed: [], resolvConf: '' };
  /** The firewall admits only these as direct servers. */
  #admitted: readonly string[] = [];
  /**
   * Running jails may have any earlier resolv.conf, so after a change the relay leads to all of the host's
   * servers.
   */
  #targets: readonly string[] = [];
  #appliedText = '';
  #lastText = '';
  #timer: NodeJS.Timeout | undefined;

  constructor(options: Options, gateway: string) {
    this.#options = options;
    this.#gateway = gateway;
  }

  /** For /etc/resolv.conf in sandboxes. */
  get resolvConf(): string {
    return this.#servers.resolvConf;
  }

  /** Starts the relays. */
  async open(): Promise<OpenService[]> {
    this.#appliedText = await this.#read();
    this.#lastText = this.#appliedText;
    this.#servers = nameServersOf(this.#appliedText, this.#gateway);
    this.#admitted = this.#servers.direct;
    this.#targets = this.#servers.relayed;
    const port = this.#options.nameServerPort ?? DNS_PORT;
    const targets = (): Target[] => this.#targets.map((host) => ({ host, port }));
    const quota = new RelayQuota();
    const services: OpenService[] = [];
    for (const protocol of ['udp', 'tcp'] as const) {
      const dns = { protocol, port: DNS_PORT, isForAll: false };
      const relay = await (protocol === 'udp' ? relayUdp : relayTcp)(targets, quota);
      this.#relays.push(relay);
      services.push(...this.#admitted.map((address) => ({ address, ...dns })));
      services.push({ address: this.#gateway, on: `${RELAY_HOST}:${relay.port}`, ...dns });
    }
    return services;
  }

  /** A change that fails is repeated. */
  follow(onChange: OnChange): void {
    const warn = (error: unknown): void =>
      this.#options.logger?.warn({ error: explain(error) }, 'cannot update the name servers of jails');
    const check = async (): Promise<void> => {
      await this.#check(onChange).catch(warn);
      this.#timer?.refresh();
    };
    this.#timer = setTimeout(() => void check(), CHECK_MS).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const relay of this.#relays.splice(0)) relay.close();
  }

  async #read(): Promise<string> {
    const { keeper, nameServerPort } = this.#options;
    return nameServerPort === undefined ? keeper.run(READ) : '';
  }

  async #check(onChange: OnChange): Promise<void> {
    const text = await this.#read();
    // A file that is being rewritten may be empty for a moment.
    const isSettled = text === this.#lastText;
    this.#lastText = text;
    if (!isSettled || text === this.#appliedText) return;
    const usual = nameServersOf(text, this.#gateway);
    const allRelayed = nameServersOf(text, this.#gateway, false);
    this.#servers = usual.direct.every((server) => this.#admitted.includes(server)) ? usual : allRelayed;
    this.#targets = allRelayed.relayed;
    await onChange(this.#admitted.filter((server) => !usual.direct.includes(server)));
    this.#appliedText = text;
    this.#options.logger?.info(
      { servers: this.#targets },
      'the host’s resolv.conf has changed; jails follow it',
    );
  }
}
