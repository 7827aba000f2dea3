/**
 * Serves `syncHost`, the long poll of an agent, which is the program that runs a host's processes. The agent
 * reports its state, and the reply brings it a new configuration or new certificates once they are due. The
 * leader serves these polls. While there is none, any replica does, from its own copy of the table of hosts.
 */
import { hostWithSecret, unknownHost } from '../../core/hosts/admission.ts';
import { compareVersions, versionText, type AgentReport } from '../../core/hosts/agents.ts';
import { renewalMs } from '../../core/hosts/authority.ts';
import { configVersionOf } from '../../core/hosts/layout.ts';
import type { HostsView } from '../../core/metadata/host-table.ts';
import type { Host } from '../../core/model/cluster/host.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { sleep } from '../../lib/waiting.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { HostConfigs } from './host-config.ts';
import { Signer } from './signer.ts';
import { clusterOf, type HostsParts, type HostsTerm } from './term.ts';
import type { Vault } from './vault.ts';
import { hostView } from './views.ts';

/**
 * The length of a short poll. A host that joins or leaves gets those, because its agent shows progress. So do
 * all hosts without a leader, because they must report to the next one soon.
 */
const SHORT_WAIT_MS = 1_000;

interface Due {
  /** The version of the configuration to send, or undefined if the agent has that or a newer one. */
  readonly version: string | undefined;
  /** The time at which the host's certificates are due. */
  readonly renewalMs: number;
}

/**
 * Shortens an agent's text, and replaces all characters but printable ASCII. The leader stores these texts,
 * and operators' terminals show some of them.
 */
const plain = (text: string): string => text.slice(0, limits.agentReportChars).replaceAll(/[^ -~]/g, '?');

function reportOf(request: api.SyncHostRequest): AgentReport {
  return {
    appliedVersion: plain(request.appliedVersion),
    programVersion: plain(request.programVersion),
    certificateExpiresMs: request.certificateExpiresMs,
    certificateIssuer: plain(request.certificateIssuer),
    ...(request.run !== undefined && { run: plain(request.run) }),
  };
}

export class HostSync {
  readonly #parts: HostsParts;
  readonly #configs: HostConfigs;
  readonly #signer: Signer;

  constructor(parts: HostsParts, vault: Vault) {
    this.#parts = parts;
    this.#configs = new HostConfigs(parts.cluster, vault);
    this.#signer = new Signer(vault, parts.clock);
  }

  get #table(): HostsView {
    return this.#parts.replica.driver().state.tables.hosts;
  }

  /**
   * Serves one poll.
   * @param term is undefined if there is no leader
   */
  async serve(
    secretHash: string,
    request: api.SyncHostRequest,
    term: HostsTerm | undefined,
  ): Promise<api.SyncHostReply> {
    const { clock, replica } = this.#parts;
    // A host is reported as unknown only after the leader has confirmed that its state is current.
    if (term !== undefined && this.#table.numberOf(secretHash) === undefined)
      await replica.driver().readIndex();
    const host = this.#hostOf(secretHash, term);
    const due = this.#dueOf(host, request);
    const longestMs = term !== undefined && host.state === 'active' ? limits.hostSyncMs : SHORT_WAIT_MS;
    const waitMs = Math.min(request.waitMs, longestMs, due.renewalMs - clock.wall());
    const isChanged = due.version !== undefined;
    if (term === undefined) {
      if (!isChanged && waitMs > 0) await sleep(clock, waitMs);
      return this.#reply(this.#hostOf(secretHash, term), request, term);
    }
    if (request.hungProcess !== undefined) {
      const id = plain(request.hungProcess);
      term.leadership.event(
        'process-hung',
        id,
        `${id} on ${host.address} did not respond, and was restarted`,
      );
    }
    const ended = term.agents.called(
      host.number,
      reportOf(request),
      configVersionOf(this.#table, host),
      clock.now(),
    );
    const isWanted = await term.polls.wait(this.#table, host, isChanged, waitMs);
    // Without this pause, the polls of two agents for one host would end each other in a tight loop.
    if (!isWanted && term.agents.isDuplicated(host.number, clock.now())) await sleep(clock, SHORT_WAIT_MS);
    ended(clock.now());
    const present = this.#hostOf(secretHash, term);
    return isWanted ? this.#reply(present, request, term) : { host: hostView(present, clock.wall(), term) };
  }

  #hostOf(secretHash: string, term: HostsTerm | undefined): Host {
    const host = hostWithSecret(this.#table, secretHash);
    if (host !== undefined) return host;
    if (term === undefined)
      throw new BatonError('no-leader', 'the cluster has no leader, and this replica does not know the host');
    clusterOf(this.#table);
    throw unknownHost();
  }

  #dueOf(host: Host, request: api.SyncHostRequest): Due {
    const table = this.#table;
    const cluster = clusterOf(table);
    const version = versionText(this.#parts.replica.driver().epoch, configVersionOf(table, host));
    const order = compareVersions(version, request.knownVersion);
    // This replica's table may be older than the agent's configuration. If their certificate authorities
    // differ too, the replica's may have been replaced, so it signs nothing.
    const isOutdated = order < 0 && request.certificateIssuer !== cluster.authorities.issuer.fingerprint;
    return {
      version: order > 0 ? version : undefined,
      renewalMs: isOutdated ? Infinity : renewalMs(cluster, request),
    };
  }

  async #reply(
    host: Host,
    request: api.SyncHostRequest,
    term: HostsTerm | undefined,
  ): Promise<api.SyncHostReply> {
    const table = this.#table;
    const cluster = clusterOf(table);
    const wallMs = this.#parts.clock.wall();
    const { version, renewalMs: dueMs } = this.#dueOf(host, request);
    const view = hostView(host, wallMs, term);
    const config = version === undefined ? undefined : this.#configs.configOf(table, cluster, host, version);
    const certificates = dueMs <= wallMs ? await this.#signer.certificatesOf(cluster, host) : undefined;
    // If certificates are due and not ready yet, the configuration is withheld too. An agent that reports a
    // version as applied then has both.
    if (dueMs <= wallMs && certificates === undefined) return { host: view };
    if (config !== undefined) term?.polls.sent(host.number);
    return { host: view, config, certificates };
  }
}
