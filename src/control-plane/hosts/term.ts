/**
 * The state about managed hosts that lasts for one term of leadership, such as the reports and open polls of
 * their agents, the programs that run each host's processes. The other files of this folder share it. It also
 * commits the edits of the replicated table of hosts, one at a time, because each is decided from the table
 * that the last one left.
 */
import type { ReplicasBackend } from '../../api/server/backend.ts';
import { Agents } from '../../core/hosts/agents.ts';
import { DeadHosts } from '../../core/hosts/ephemeral.ts';
import type { Decision, Facts } from '../../core/hosts/facts.ts';
import { queueServersOf } from '../../core/hosts/steps.ts';
import type { Leader } from '../../core/leader/leader.ts';
import type { HostsView } from '../../core/metadata/host-table.ts';
import { workerOf, type HostsCluster } from '../../core/model/cluster/host.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import type { QueueProgress, QueueServers } from '../../ports/queue-servers.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import type { MemberAddress } from '../config.ts';
import type { Cordons } from '../leader/cordons.ts';
import type { Leadership } from '../leader/leadership.ts';
import { refusal } from '../raft/refusals.ts';
import type { Replica } from '../replica.ts';
import { Polls } from './polls.ts';
import type { Vault } from './vault.ts';

export interface HostsParts {
  readonly cluster: string;
  readonly self: MemberAddress;
  readonly replica: Replica;
  readonly replicas: ReplicasBackend;
  readonly cordons: Cordons;
  readonly queue: QueueServers | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

export function clusterOf({ cluster }: HostsView): HostsCluster {
  if (cluster !== undefined) return cluster;
  throw new BatonError('not-bootstrapped', 'the cluster has no table of hosts yet', {
    hint: 'repeat baton host init on the first host',
  });
}

export class HostsTerm {
  readonly parts: HostsParts;
  readonly vault: Vault;
  readonly leadership: Leadership;
  readonly agents: Agents;
  readonly polls: Polls;
  readonly dead: DeadHosts = new DeadHosts();
  /** For each host, by its number, the condition for the next step of its join or removal. */
  readonly waits: Map<number, string> = new Map();
  /**
   * The last result of moving the queue of asynchronous calls between NATS servers, and the servers that it
   * is for.
   */
  queue: { readonly servers: string; readonly progress: QueueProgress } | undefined;
  #edits: Promise<unknown> = Promise.resolve();
  #proposals = 0;

  constructor(parts: HostsParts, vault: Vault, leadership: Leadership) {
    this.parts = parts;
    this.vault = vault;
    this.leadership = leadership;
    this.agents = new Agents(leadership.fence.epoch, parts.clock.now());
    this.polls = new Polls(parts.clock);
  }

  get table(): HostsView {
    return this.parts.replica.driver().state.tables.hosts;
  }

  get leader(): Leader {
    return this.leadership.leader;
  }

  /** Returns the facts from which core/hosts decides. */
  facts(): Facts {
    const { replica, replicas, clock } = this.parts;
    const { table, leader } = this;
    const { reachable } = replica.driver().status();
    const nowMs = clock.now();
    return {
      table,
      wallMs: clock.wall(),
      members: replicas.list().map(({ id, isLearner }) => ({
        id,
        isVoter: !isLearner,
        isReachable: reachable.includes(id),
      })),
      ...this.#queueFacts(),
      agentOf: (host) => this.agents.factsOf(host.number, leader.isWorkerAlive(workerOf(host)), nowMs),
      drainOf: (host) => leader.drainOf(workerOf(host)),
    };
  }

  #queueFacts(): Pick<Facts, 'queueWaitsFor' | 'isQueueEvacuated'> {
    const isCurrent = this.queue?.servers === queueServersOf(this.table).join();
    const progress = isCurrent ? this.queue?.progress : undefined;
    if (this.parts.queue === undefined || progress?.isDone === true)
      return { queueWaitsFor: undefined, isQueueEvacuated: true };
    return {
      queueWaitsFor: progress === undefined ? 'the queue' : `the queue: ${progress.waitsFor}`,
      isQueueEvacuated: progress?.isEvacuated === true,
    };
  }

  /**
   * Commits the edit that `decide` returns, if any.
   * @param decide runs after all earlier edits were applied. It runs again if the table has changed before
   * its edit, as when an earlier edit had timed out and was applied after all
   */
  edit(by: ApiToken, decide: () => Decision | undefined): Promise<void> {
    const done = this.#edits.then(() => this.#commit(by, decide));
    this.#edits = done.catch(() => undefined);
    return done;
  }

  async #commit(by: ApiToken, decide: () => Decision | undefined): Promise<void> {
    const { replica } = this.parts;
    const { term } = this.leadership.fence;
    this.leadership.demandLeading();
    const decision = decide();
    if (decision === undefined) return;
    const requestId = { base: replica.driver().status().commit, nonce: `hosts.${term}.${++this.#proposals}` };
    const version = this.table.version + 1;
    const outcome = await replica.commit({ kind: 'edit-hosts', requestId, version, edit: decision.edit }, by);
    if (outcome.kind === 'generation-mismatch') return this.#commit(by, decide);
    if (outcome.kind !== 'done') throw refusal(outcome, 'hosts');
    for (const number of decision.edit.removed ?? []) {
      this.agents.forget(number);
      this.polls.forget(number);
      this.waits.delete(number);
    }
    for (const { number } of decision.edit.hosts ?? []) this.waits.delete(number);
    if (decision.event !== undefined) {
      const { kind, subject, message } = decision.event;
      this.leadership.event(kind, subject, message, '', by.name);
      this.parts.logger.info({ kind, subject }, message);
    }
    this.polls.endChanged(this.table);
  }
}
