/** The backend of the API's calls for hosts (docs/internals/adr/0044-hosts.md). Without a cluster key it runs nothing. */
import { newJoinToken, parseJoinToken } from '../../api/resources/join-token.ts';
import { demandNoLaterExpiry } from '../../api/resources/rights.ts';
import { hashOfSecret } from '../../api/resources/token-secret.ts';
import type { HostAction, HostsBackend, InitialHosts, JoinRequest } from '../../api/server/hosts-backend.ts';
import {
  decideJoin,
  decideToken,
  demandClaimedReplicas,
  hostWithSecret,
  joinedBefore,
  placeFor,
  unknownHost,
  validToken,
} from '../../core/hosts/admission.ts';
import { decideRemoval } from '../../core/hosts/steps.ts';
import { isServingReplica, replicaOf } from '../../core/model/host.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import { ROOT, type ApiToken } from '../../core/model/token.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { HostCrypto } from '../../ports/host-crypto.ts';
import type { Timer } from '../../ports/system.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { HostsDriver } from './driver.ts';
import { endRestart, prepareRestart } from './restarts.ts';
import { addSecretsKey, initHosts } from './setup.ts';
import { HostSync } from './sync.ts';
import { clusterOf, HostsTerm, type HostsParts } from './term.ts';
import { Vault } from './vault.ts';
import { authorityView, hostView, replicaAddresses, stateOf } from './views.ts';

const TICK_MS = { busy: 100, resting: 1_000 } as const;

interface Leading {
  readonly term: HostsTerm;
  readonly driver: HostsDriver;
}

export class Hosts implements HostsBackend {
  readonly #parts: HostsParts;
  readonly #managed: { readonly vault: Vault; readonly sync: HostSync } | undefined;
  #leading: Leading | undefined;
  /** Undefined while a tick runs. */
  #timer: Timer | undefined;
  #lastProblem = '';

  constructor(parts: HostsParts, crypto: HostCrypto | undefined) {
    this.#parts = parts;
    const vault = crypto && new Vault(crypto);
    this.#managed = vault && { vault, sync: new HostSync(parts, vault) };
  }

  start(): void {
    if (this.#managed !== undefined) void this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#leading?.term.polls.endAll();
  }

  async #tick(): Promise<void> {
    const { replica, clock, logger } = this.#parts;
    this.#timer = undefined;
    if (replica.isStopped) return;
    let isBusy = false;
    try {
      if (replica.leads()) isBusy = await this.#lead().driver.tick();
      else this.#leading?.term.polls.endAll();
      this.#lastProblem = '';
    } catch (error) {
      const problem = explain(error);
      if (problem !== this.#lastProblem && !isBatonError(error, 'not-leader'))
        logger.warn({ error: problem }, 'cannot advance the changes of hosts; retrying');
      this.#lastProblem = problem;
    }
    if (!replica.isStopped)
      this.#timer = clock.after(isBusy ? TICK_MS.busy : TICK_MS.resting, () => void this.#tick());
  }

  #tickNow(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    void this.#tick();
  }

  #demandManaged(): { readonly vault: Vault; readonly sync: HostSync } {
    if (this.#managed !== undefined) return this.#managed;
    throw new BatonError('unsupported', 'this cluster was not set up with baton host', {
      hint: 'create one with baton host init, or adopt this one (docs/operate/static-files.md); baton up resizes a local cluster',
    });
  }

  /** @throws BatonError `not-leader` */
  #lead(): Leading {
    const { vault } = this.#demandManaged();
    const leadership = this.#parts.replica.leading();
    if (this.#leading?.term.leadership === leadership) return this.#leading;
    this.#leading?.term.polls.endAll();
    const term = new HostsTerm(this.#parts, vault, leadership);
    return (this.#leading = { term, driver: new HostsDriver(term) });
  }

  /** The term of a cluster that has a table. */
  #term(): HostsTerm {
    const { term } = this.#lead();
    clusterOf(term.table);
    return term;
  }

  sync(secretHash: string, request: api.SyncHostRequest): Promise<api.SyncHostReply> {
    const { sync } = this.#demandManaged();
    return sync.serve(secretHash, request, this.#parts.replica.leads() ? this.#lead().term : undefined);
  }

  async init(initial: InitialHosts, by: ApiToken): Promise<api.InitHostsReply> {
    const { term } = this.#lead();
    await initHosts(term, initial, by);
    return {
      cluster: this.#parts.cluster,
      fingerprint: clusterOf(term.table).authorities.issuer.fingerprint,
    };
  }

  async createToken(
    { isReplica, lifetimeMs, uses }: Parameters<HostsBackend['createToken']>[0],
    by: ApiToken,
  ): Promise<api.CreateJoinTokenReply> {
    const term = this.#term();
    const wallMs = this.#parts.clock.wall();
    const token = newJoinToken(clusterOf(term.table).authorities.issuer.fingerprint);
    const expiresMs = wallMs + lifetimeMs;
    demandNoLaterExpiry(by, 'a join token', expiresMs);
    const row = { hash: hashOfSecret(token), isReplica, expiresMs, uses, used: 0 };
    await term.edit(by, () => decideToken(term.table, row, wallMs));
    const serving = term.table.list().filter(isServingReplica);
    const at = serving.find((host) => replicaOf(host) === this.#parts.self.id) ?? serving[0];
    return { token, expiresMs, uses, address: at?.address ?? '' };
  }

  async join(request: JoinRequest): Promise<api.JoinHostReply> {
    const term = this.#term();
    const { clock, cluster } = this.#parts;
    const { keys, isDryRun, isReplica } = request;
    await term.edit(ROOT, () => {
      const { table, vault } = term;
      if (joinedBefore(table, request, keys) !== undefined) return undefined;
      const shown = { hash: hashOfSecret(request.token), ...parseJoinToken(request.token) };
      const token = validToken(table, shown, request, clock.wall());
      if (keys === undefined || isDryRun) return void placeFor(table, request, keys);
      return decideJoin(table, { ...request, keys }, token, (number) =>
        vault.newPasswords(number, isReplica),
      );
    });
    const host = isDryRun
      ? term.table.list().find(({ address }) => address === request.address)
      : hostWithSecret(term.table, request.secretHash);
    if (!isDryRun) this.#tickNow();
    const nowMs = clock.wall();
    return {
      cluster,
      host: host && hostView(host, nowMs, term),
      replicas: replicaAddresses(term.table),
      nowMs,
    };
  }

  async list(): Promise<api.ListHostsReply> {
    this.#demandManaged();
    await this.#parts.replica.driver().readIndex();
    const term = this.#term();
    const wallMs = this.#parts.clock.wall();
    return {
      rows: term.table.list().map((host) => hostView(host, wallMs, term)),
      authority: authorityView(term),
    };
  }

  async remove(address: string, isForced: boolean, by: ApiToken): Promise<api.HostProgress> {
    const { table } = this.#term();
    const host = [...table.listRemoved(), ...table.list()].findLast((one) => one.address === address);
    if (host !== undefined) return this.#remove(host.number, isForced, by);
    throw new BatonError('not-found', `no host ${address}`, {
      hint: 'run baton host list to list the hosts',
    });
  }

  async #remove(number: number, isForced: boolean, by: ApiToken): Promise<api.HostProgress> {
    const term = this.#term();
    await term.edit(by, () => {
      const host = term.table.get(number);
      return host && decideRemoval(term.facts(), host, isForced);
    });
    this.#tickNow();
    return this.#removalOf(number);
  }

  removal(receipt: string): api.HostProgress {
    const number = Number.parseInt(receipt, 10);
    // Comparing hashes takes no time that depends on the secret.
    if (hashOfSecret(receipt) === hashOfSecret(this.#term().vault.receiptOf(number)))
      return this.#removalOf(number);
    throw new BatonError('unauthorized', 'the receipt is not of a removal in this cluster', {
      hint: 'repeat baton host remove',
    });
  }

  #removalOf(number: number): api.HostProgress {
    const { term, driver } = this.#lead();
    const { table } = term;
    const [host, removed] = [table.get(number), table.removed(number)];
    const waitsFor = host ? (term.waits.get(number) ?? '') : removed && driver.revocationWaitsFor(removed);
    return {
      done: waitsFor === undefined,
      state: host?.state ?? 'removed',
      waitsFor: waitsFor ?? '',
      receipt: term.vault.receiptOf(number),
      replica: (host ?? removed)?.isReplica ?? false,
      replicas: replicaAddresses(table, number),
    };
  }

  async change(secretHash: string, action: HostAction, isForced: boolean): Promise<api.HostProgress> {
    const term = this.#term();
    const number = term.table.numberOf(secretHash);
    if (action === 'leave' && number !== undefined) return this.#remove(number, isForced, ROOT);
    const host = hostWithSecret(term.table, secretHash);
    if (host === undefined) throw unknownHost();
    const waitsFor = await (action === 'end-restart'
      ? endRestart(term, host)
      : prepareRestart(term, host, isForced));
    return {
      done: waitsFor === undefined,
      state: stateOf(term.table.get(host.number) ?? host, this.#parts.clock.wall()),
      waitsFor: waitsFor ?? '',
      receipt: '',
      replica: host.isReplica,
      replicas: replicaAddresses(term.table, host.number),
    };
  }

  async rotateAuthority(by: ApiToken): Promise<api.AuthorityState> {
    const { term, driver } = this.#lead();
    demandClaimedReplicas(term.table, 'replace the authority');
    await driver.replaceAuthority(by);
    this.#tickNow();
    return authorityView(term);
  }

  async addSecretsKey(requestId: RequestId, by: ApiToken): Promise<void> {
    if (this.#managed === undefined) return;
    const { term } = this.#lead();
    if (term.table.cluster === undefined) return;
    demandClaimedReplicas(term.table, 'distribute a new key');
    await addSecretsKey(term, requestId, by);
  }
}
