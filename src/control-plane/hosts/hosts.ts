/**
 * The part of the API's backend for the hosts that `baton host` manages (docs/internals/adr/0044-hosts.md).
 * Each host runs an agent, which authenticates with its host secret and fetches its configuration (sync.ts).
 *
 * For a change of several steps, such as a join, the call commits the first edit of the replicated table of
 * hosts, and driver.ts takes the further steps. The table's confidential fields are sealed with the cluster
 * key. A replica without that key refuses most calls, and runs no driver.
 */
import { newJoinToken, parseJoinToken } from '../../api/resources/credentials/join-token.ts';
import { demandNoLaterExpiry } from '../../api/resources/credentials/rights.ts';
import { hashOfSecret } from '../../api/resources/credentials/token-secret.ts';
import type { HostAction, HostsBackend, InitialHosts, JoinRequest } from '../../api/server/hosts-backend.ts';
import {
  decideAddress,
  decideDataPlanes,
  decideJoin,
  decideRevocation,
  decideToken,
  demandAdoptedReplicas,
  hostWithSecret,
  isSpent,
  joinedBefore,
  joinTokenId,
  placeFor,
  tokenWithId,
  unknownHost,
  validToken,
} from '../../core/hosts/admission.ts';
import { decideReplacement } from '../../core/hosts/ephemeral.ts';
import type { Decision } from '../../core/hosts/facts.ts';
import { decideRemoval, laggardsOf } from '../../core/hosts/steps.ts';
import {
  workerOf,
  isLeaving,
  isServingReplica,
  replicaOf,
  type Host,
} from '../../core/model/cluster/host.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import { ROOT, type ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import { dataPlaneIdsOf } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { HostCrypto } from '../../ports/host-crypto.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { Leadership } from '../leader/leadership.ts';
import { ProcessNames } from '../monitoring/process-names.ts';
import { HostsDriver } from './driver.ts';
import { observeDeadHosts } from './ephemeral.ts';
import { endRestart, prepareRestart } from './restarts.ts';
import { addSecretsKey, initHosts } from './setup.ts';
import { HostSync } from './sync.ts';
import { clusterOf, HostsTerm, type HostsParts } from './term.ts';
import { Vault } from './vault.ts';
import {
  authorityView,
  hostProblems,
  hostView,
  joinTokenView,
  platformsOf,
  replicaAddresses,
  stateOf,
} from './views.ts';

/** How long a join waits for the removal of a dead host at its address, which takes two commits. */
const REPLACEMENT_MS = 5_000;

function knownHost({ table }: HostsTerm, secretHash: string): Host {
  const host = hostWithSecret(table, secretHash);
  if (host === undefined) throw unknownHost();
  return host;
}

export class Hosts implements HostsBackend {
  readonly #parts: HostsParts;
  readonly #managed: { readonly vault: Vault; readonly sync: HostSync } | undefined;

  constructor(parts: HostsParts, crypto: HostCrypto | undefined) {
    this.#parts = parts;
    const vault = crypto && new Vault(crypto);
    this.#managed = vault && { vault, sync: new HostSync(parts, vault) };
  }

  /** Creates the leader's service for a new term. There is none without a cluster key. */
  newDriver(leadership: Leadership): HostsDriver | undefined {
    return this.#managed && new HostsDriver(new HostsTerm(this.#parts, this.#managed.vault, leadership));
  }

  #demandManaged(): { readonly vault: Vault; readonly sync: HostSync } {
    if (this.#managed !== undefined) return this.#managed;
    throw new BatonError('unsupported', 'this cluster was not set up with baton host', {
      hint: 'create one with baton host init, or adopt this one (deploy/systemd/README.md#adopt-baton-host); baton up resizes a local cluster',
    });
  }

  /**
   * Returns the present term's driver.
   * @throws BatonError `not-leader`
   */
  #lead(): HostsDriver {
    this.#demandManaged();
    return this.#parts.replica.leading().service(HostsDriver);
  }

  /** Returns the term's state about hosts, and throws if the cluster has no table of hosts yet. */
  #term(): HostsTerm {
    const { term } = this.#lead();
    clusterOf(term.table);
    return term;
  }

  /** Acts as `#term`, but waits until the table has every edit that was acknowledged before this call. */
  async #readTerm(): Promise<HostsTerm> {
    this.#demandManaged();
    await this.#parts.replica.driver().readIndex();
    return this.#term();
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
    { isReplica, lifetimeMs, uses, ephemeralMs }: Parameters<HostsBackend['createToken']>[0],
    by: ApiToken,
  ): Promise<api.CreateJoinTokenReply> {
    const term = this.#term();
    const wallMs = this.#parts.clock.wall();
    const { fingerprint } = clusterOf(term.table).authorities.issuer;
    const token = newJoinToken(fingerprint);
    const expiresMs = wallMs + lifetimeMs;
    demandNoLaterExpiry(by, 'a join token', expiresMs);
    const row = {
      hash: hashOfSecret(token),
      isReplica,
      expiresMs,
      uses,
      used: 0,
      createdMs: Math.floor(wallMs),
      createdBy: by.name,
      fingerprint,
      ...(ephemeralMs !== undefined && { ephemeralMs }),
    };
    await term.edit(by, () => decideToken(term.table, row, wallMs));
    const serving = term.table.list().filter(isServingReplica);
    const at = serving.find((host) => replicaOf(host) === this.#parts.self.id) ?? serving[0];
    return { token, id: joinTokenId(row.hash), expiresMs, uses, ephemeralMs, address: at?.address ?? '' };
  }

  async listTokens(): Promise<api.ListJoinTokensReply> {
    const { table } = await this.#readTerm();
    const wallMs = this.#parts.clock.wall();
    const valid = table.listTokens().filter((token) => !isSpent(token, wallMs));
    return { rows: valid.map(joinTokenView) };
  }

  async revokeToken(id: string, by: ApiToken): Promise<api.JoinToken> {
    const term = await this.#readTerm();
    await term.edit(by, () => decideRevocation(tokenWithId(term.table, id)));
    return joinTokenView(tokenWithId(term.table, id));
  }

  async join(request: JoinRequest): Promise<api.JoinHostReply> {
    const term = this.#term();
    const { clock, cluster } = this.#parts;
    const { keys, isDryRun, isReplica } = request;
    const occupant = (): Host | undefined =>
      term.table.list().find(({ address }) => address === request.address);
    const decide = (): Decision | undefined => {
      const { table, vault } = term;
      if (joinedBefore(table, request, keys) !== undefined) return undefined;
      const shown = { hash: hashOfSecret(request.token), ...parseJoinToken(request.token) };
      const token = validToken(table, shown, request, clock.wall());
      const present = occupant();
      if (present !== undefined) observeDeadHosts(term);
      const replaced = present !== undefined && term.dead.isReplaceable(present) ? present : undefined;
      placeFor(table, request, keys, replaced);
      if (keys === undefined || isDryRun) return undefined;
      if (replaced !== undefined) return decideReplacement(term.facts(), replaced);
      return decideJoin(table, { ...request, keys }, token, (number) =>
        vault.newPasswords(number, isReplica),
      );
    };
    await term.edit(ROOT, decide);
    // If the host is not in the table now, the edit has only begun the removal of a dead host at this
    // address.
    if (!isDryRun && term.table.numberOf(request.secretHash) === undefined) {
      await this.#untilVacant(term, request.address);
      await term.edit(ROOT, decide);
    }
    const host = isDryRun ? occupant() : hostWithSecret(term.table, request.secretHash);
    if (!isDryRun) term.leadership.service(HostsDriver).tickNow();
    const nowMs = clock.wall();
    return {
      cluster,
      host: host && hostView(host, nowMs, term),
      replicas: replicaAddresses(term.table),
      nowMs,
      publicAddress: request.publicAddress,
      closedPorts: [],
      platforms: platformsOf(term),
    };
  }

  async #untilVacant(term: HostsTerm, address: string): Promise<void> {
    term.leadership.service(HostsDriver).tickNow();
    const isVacant = (): boolean =>
      !term.table.list().some((host) => host.address === address && isLeaving(host));
    if (await this.#parts.replica.until(REPLACEMENT_MS, isVacant)) return;
    throw new BatonError('timeout', `the dead host at ${address} is still being removed`, {
      hint: 'repeat the command',
    });
  }

  publicAddresses(): ReadonlyMap<string, string> {
    const hosts = this.#parts.replica.driver().state.tables.hosts.list();
    return new Map(
      hosts.flatMap((host) =>
        host.publicAddress === undefined ? [] : [[replicaOf(host), host.publicAddress]],
      ),
    );
  }

  async list(): Promise<api.ListHostsReply> {
    const term = await this.#readTerm();
    const wallMs = this.#parts.clock.wall();
    return {
      rows: term.table.list().map((host) => hostView(host, wallMs, term)),
      authority: authorityView(term),
    };
  }

  problems(): api.Problem[] {
    const term = this.#managed && this.#parts.replica.leadership?.service(HostsDriver).term;
    return term?.table.list().flatMap((host) => hostProblems(host, term)) ?? [];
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
    term.leadership.service(HostsDriver).tickNow();
    return this.#removalOf(number);
  }

  /**
   * Returns the progress of a removal. The receipt, from an earlier reply, serves as the credential for that.
   */
  removal(receipt: string): api.HostProgress {
    const number = Number.parseInt(receipt, 10);
    // The hashes are compared, so that the time of the comparison does not depend on the secret.
    if (hashOfSecret(receipt) === hashOfSecret(this.#term().vault.receiptOf(number)))
      return this.#removalOf(number);
    throw new BatonError('unauthorized', 'the receipt is not of a removal in this cluster', {
      hint: 'repeat baton host remove',
    });
  }

  #removalOf(number: number): api.HostProgress {
    const driver = this.#lead();
    const { term } = driver;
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
      live: term.agents.isLive(number, this.#parts.clock.now()),
      killed: host === undefined ? [] : killsOn(term, host),
    };
  }

  /** Handles a host's own request to leave, or to prepare or end its restart. */
  async change(secretHash: string, action: HostAction, isForced: boolean): Promise<api.HostProgress> {
    const term = this.#term();
    const number = term.table.numberOf(secretHash);
    if (action === 'leave' && number !== undefined) {
      this.#demandSingle(term, number);
      return this.#remove(number, isForced, ROOT);
    }
    const host = knownHost(term, secretHash);
    const waitsFor = await (action === 'end-restart'
      ? endRestart(term, host)
      : prepareRestart(term, host, isForced));
    const killed = action === 'end-restart' ? [] : killsOn(term, host);
    return { ...this.#progressOf(term, host, waitsFor), killed };
  }

  async setAddress(secretHash: string, address: string, publicAddress?: string): Promise<api.HostProgress> {
    const term = this.#term();
    this.#demandSingle(term, knownHost(term, secretHash).number);
    await term.edit(ROOT, () =>
      decideAddress(term.table, knownHost(term, secretHash), address, publicAddress),
    );
    return this.#progressOf(term, knownHost(term, secretHash), undefined);
  }

  async setDataPlanes(secretHash: string, count: number): Promise<api.HostProgress> {
    const term = this.#term();
    this.#demandSingle(term, knownHost(term, secretHash).number);
    await term.edit(ROOT, () => decideDataPlanes(term.table, knownHost(term, secretHash), count));
    const host = knownHost(term, secretHash);
    const stopped = dataPlaneIdsOf(host.number, limits.dataPlanesPerHost).slice(count);
    term.leader.forget(stopped);
    await term.leadership.service(ProcessNames).remove(stopped);
    return this.#progressOf(term, host, laggardsOf(term.facts())(host.version));
  }

  /**
   * Refuses a change while two machines run as this host. A copy of a host must not remove or move the
   * original.
   */
  #demandSingle({ agents, table }: HostsTerm, number: number): void {
    if (!agents.isDuplicated(number, this.#parts.clock.now())) return;
    throw new BatonError('conflict', `two machines run as the host ${table.get(number)?.address}`, {
      hint: 'run baton host leave --force on the copy',
    });
  }

  #progressOf(term: HostsTerm, host: Host, waitsFor: string | undefined): api.HostProgress {
    return {
      done: waitsFor === undefined,
      state: stateOf(term.table.get(host.number) ?? host, this.#parts.clock.wall()),
      waitsFor: waitsFor ?? '',
      receipt: '',
      address: host.address,
      replica: host.isReplica,
      replicas: replicaAddresses(term.table, host.number),
      killed: [],
    };
  }

  async rotateAuthority(by: ApiToken): Promise<api.AuthorityState> {
    const driver = this.#lead();
    const { term } = driver;
    demandAdoptedReplicas(term.table, 'replace the authority');
    await driver.replaceAuthority(by);
    driver.tickNow();
    return authorityView(term);
  }

  /**
   * Adds a new key for secrets, which the hosts' agents distribute. It does nothing in a cluster without
   * managed hosts.
   */
  async addSecretsKey(requestId: RequestId, by: ApiToken): Promise<void> {
    if (this.#managed === undefined) return;
    const { term } = this.#lead();
    if (term.table.cluster === undefined) return;
    demandAdoptedReplicas(term.table, 'distribute a new key');
    await addSecretsKey(term, requestId, by);
  }
}

const killsOn = ({ leader }: HostsTerm, host: Host): readonly string[] =>
  leader.drainOf(workerOf(host))?.killed ?? [];
