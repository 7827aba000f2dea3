/**
 * The leader's service that obtains and renews certificates for the host names in functions' routes. An order
 * is the request for one certificate at the ACME certificate authority.
 *
 * After each change, and on a timer, the service makes a plan with core/https/steps.ts, and starts the steps
 * that are due. A step is a check that the host leads to the cluster, or a request to the authority
 * (requests.ts). Orders are in the replicated state, so the next leader continues them.
 */
import { afterCheck, type HostCheck } from '../../core/https/checks.ts';
import { earlyRenewal } from '../../core/https/early-renewal.ts';
import { certificateRows, servedRows, type CertificateRow } from '../../core/https/states.ts';
import { Steps, type Action, type Facts } from '../../core/https/steps.ts';
import { WantedHosts } from '../../core/https/wanted-hosts.ts';
import type { Applied } from '../../core/metadata/metadata-state.ts';
import type { ReadonlyTables } from '../../core/metadata/tables.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { AcmeAccount, HttpsEdit } from '../../core/model/cluster/https.ts';
import { explain } from '../../lib/errors.ts';
import { hostAndPort, withoutBrackets } from '../../lib/host-port.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Acme, CheckOptions } from '../../ports/acme.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';
import { AuthorityRequests, committerOf, type Commit } from './requests.ts';

/**
 * The pause between two plans is at least this long, and at least `PLAN_REST` times the last plan's duration.
 */
const PLAN_MS = 20;
const PLAN_REST = 10;
/**
 * The interval of plans while nothing is due. The wall clock may jump, and data planes may change their
 * domain.
 */
const IDLE_MS = 10_000;
/** The pause after a failure that could not be stored, and while the leader reconstructs its state. */
const RETRY_MS = 500;

export class CertificateOrders implements LeaderService {
  readonly #term: Leadership;
  readonly #commit: Commit;
  readonly #stopped = new AbortController();
  readonly #checks = new Map<string, HostCheck>();
  readonly #running = new Map<string, Action>();
  /**
   * The index of the hosts that need a certificate. It is built on first use, because most clusters never
   * need it.
   */
  #wanted: WantedHosts | undefined;
  /**
   * The functions that are not in that index yet. Plans add them in steps, and a caller that cannot wait adds
   * the rest.
   */
  #unindexed: IterableIterator<FunctionRecord> = [].values();
  #acme: Acme | undefined;
  #requests: AuthorityRequests | undefined;
  #timer: { readonly timer: Timer; readonly atMs: number } | undefined;
  #planTookMs = 0;
  #isSweeping = false;

  constructor(term: Leadership) {
    this.#term = term;
    this.#commit = committerOf(term);
  }

  get #table(): ReadonlyTables['https'] {
    return this.#term.raft.state.tables.https;
  }

  start(): void {
    this.#planIn(RETRY_MS);
  }

  stop(): void {
    this.#stopped.abort();
    this.#timer?.timer.cancel();
  }

  applied({ change, isHttpsChanged }: Applied): void {
    if (change !== undefined) {
      this.#wanted?.put(change.uid, change.record);
      // The function's hosts are checked anew, because whoever deploys again may just have created the DNS
      // record.
      for (const { host } of this.#wanted?.of(change.uid) ?? []) this.#checks.delete(host);
    }
    if (change !== undefined || isHttpsChanged === true) this.#planSoon();
  }

  /** Returns the certificates and waiting hosts of one function, or without `uid` of the whole cluster. */
  rows(uid?: FunctionUid): CertificateRow[] {
    if (!this.#table.isInUse) return [];
    const facts = this.#facts();
    return certificateRows(facts, uid === undefined ? undefined : facts.wanted.of(uid));
  }

  /** Returns the certificates that callers of these hosts and wildcards get. */
  served(names: readonly string[]): CertificateRow[] {
    return servedRows(this.#facts(), names);
  }

  /**
   * Returns the edit that makes the host's renewal due.
   * @throws BatonError if the cluster does not obtain a certificate for this host
   */
  renewalOf(host: string): HttpsEdit {
    return earlyRenewal(this.#facts(), host);
  }

  /** Whether a host of the function still awaits its first check. */
  isChecking(uid: FunctionUid): boolean {
    if (this.#table.account?.isEnabled !== true) return false;
    const facts = this.#facts();
    const steps = new Steps(facts);
    return facts.wanted.of(uid).some((one) => !this.#checks.has(one.host) && steps.of(one).kind === 'check');
  }

  /**
   * Returns the domains of all data planes that this leader knows. Those that are down count too, so that a
   * restart changes nothing.
   */
  domains(): string[] {
    const all = this.#term.leader.dataPlanes().map(({ domain }) => domain);
    return [...new Set(all)].filter(Boolean).sort();
  }

  /**
   * Returns the index of wanted hosts, and begins a new one if the domains have changed. It is complete once
   * all of `#unindexed` are added.
   */
  #index(): WantedHosts {
    const domains = this.domains();
    if (this.#wanted?.domains.join() === domains.join()) return this.#wanted;
    this.#wanted = new WantedHosts(domains, []);
    this.#unindexed = this.#term.raft.state.records().values();
    return this.#wanted;
  }

  #add({ uid }: FunctionRecord): void {
    this.#wanted?.put(uid, this.#term.raft.state.byUid(uid));
  }

  #facts(): Facts & { readonly wanted: WantedHosts } {
    const wanted = this.#index();
    for (const record of this.#unindexed) this.#add(record);
    return {
      table: this.#table,
      wanted,
      checks: this.#checks,
      registeredDomain: this.#acme?.registeredDomain ?? ((host) => host),
      wallMs: Math.floor(this.#term.ports.clock.wall()),
    };
  }

  #planSoon(): void {
    this.#planIn(0);
  }

  #planIn(wantedMs: number): void {
    const { clock } = this.#term.ports;
    const delayMs = Math.max(wantedMs, PLAN_MS, PLAN_REST * this.#planTookMs);
    const atMs = clock.now() + delayMs;
    if (this.#term.isOver || this.#table.account === undefined || (this.#timer?.atMs ?? Infinity) <= atMs)
      return;
    this.#timer?.timer.cancel();
    const timer = clock.after(delayMs, () => {
      this.#index();
      this.#term.forEach(
        this.#unindexed,
        (record) => this.#add(record),
        () => {
          this.#timer = undefined;
          this.#plan();
        },
      );
    });
    this.#timer = { timer, atMs };
  }

  #plan(): void {
    const { leader, raft, ports } = this.#term;
    const { account } = this.#table;
    // A check needs one data plane. Waiting for all of them would delay a renewal by seconds at each
    // failover.
    const mayCheck = leader.isReconstructed || this.#listeners().length > 0;
    if (!raft.mayAct() || !mayCheck || account === undefined) return this.#planIn(RETRY_MS);
    if (account.isEnabled && this.#acme === undefined) return void this.#load();
    // Another resolver may give other results.
    if (this.#requests !== undefined && this.#requests.account.resolver !== account.resolver)
      this.#checks.clear();
    const beganMs = ports.clock.now();
    const facts = this.#facts();
    const steps = new Steps(facts);
    const { start, nextMs } = steps.plan(this.#running);
    for (const [host, action] of start) void this.#run(host, action, account);
    for (const host of this.#checks.keys())
      if (facts.wanted.get(host) === undefined) this.#checks.delete(host);
    // The sweep removes stored rows that nothing needs any more. Tags and previews have hosts under the data
    // planes' domains. A new leader does not know all data planes yet, and would take those hosts for unused,
    // so the sweep waits for reconstruction.
    if (this.#running.size === 0 && leader.isReconstructed) void this.#sweep(steps);
    this.#planTookMs = ports.clock.now() - beganMs;
    this.#planIn(Math.min(IDLE_MS, nextMs - facts.wallMs));
  }

  async #load(): Promise<void> {
    try {
      this.#acme = await this.#term.ports.acme?.();
    } catch (error) {
      this.#term.ports.logger.error({ error: explain(error) }, 'cannot load the ACME client');
    }
    this.#planIn(this.#acme === undefined ? IDLE_MS : 0);
  }

  async #run(host: string, action: Action, account: AcmeAccount): Promise<void> {
    const { clock, logger } = this.#term.ports;
    const acme = this.#acme;
    if (acme === undefined) return;
    this.#running.set(host, action);
    if (this.#requests?.account !== account)
      this.#requests = new AuthorityRequests(this.#term, acme, account, this.#commit, this.#stopped.signal);
    try {
      await (action.kind === 'check'
        ? this.#check(host, acme, account)
        : this.#requests.perform(host, action));
    } catch (error) {
      logger.warn({ host, error: explain(error) }, 'a step of a certificate order was interrupted');
      await sleep(clock, RETRY_MS, this.#stopped.signal);
    }
    this.#running.delete(host);
    this.#planSoon();
  }

  async #check(host: string, acme: Acme, { resolver, thumbprint }: AcmeAccount): Promise<void> {
    const result = await acme.check(host, { resolver, thumbprint, listeners: this.#listeners() });
    const wallMs = Math.floor(this.#term.ports.clock.wall());
    this.#checks.set(host, afterCheck(this.#checks.get(host), result, wallMs));
  }

  #listeners(): CheckOptions['listeners'] {
    return this.#term.leader.dataPlanes().flatMap(({ live, peer, info, advertiseUrl }) => {
      const publicHost = advertiseUrl && withoutBrackets(new URL(advertiseUrl).hostname);
      const port = info?.publicPorts?.http ?? 0;
      return live && port !== 0
        ? [{ host: hostAndPort(peer).host, port, ...(publicHost && { publicHost }) }]
        : [];
    });
  }

  async #sweep(steps: Steps): Promise<void> {
    const edit = this.#isSweeping ? undefined : steps.sweep();
    if (edit === undefined) return;
    this.#isSweeping = true;
    // After a failure, the next plan tries again.
    await this.#commit(edit).catch(() => undefined);
    this.#isSweeping = false;
  }
}
