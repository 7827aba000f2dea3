/**
 * The part of the API's backend for the members of the Raft group. Any replica can list them, and changes go
 * to the leader's service (replica-changes.ts). It also gives artifacts.ts the replicas that must store an
 * artifact.
 */
import type { MemberView, ReplicaChange, ReplicasBackend } from '../../api/server/backend.ts';
import { ROOT, type ApiToken } from '../../core/model/cluster/token.ts';
import { votersOf, type Address } from '../../core/raft/membership.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { ControlPlaneConfig } from '../config.ts';
import { notLeader } from '../leader/leadership.ts';
import type { Replica } from '../replica.ts';
import { ReplicaChanges } from './replica-changes.ts';

export class Replicas implements ReplicasBackend {
  readonly #config: ControlPlaneConfig;
  readonly #replica: Replica;

  constructor(config: ControlPlaneConfig, replica: Replica) {
    this.#config = config;
    this.#replica = replica;
  }

  get #changes(): ReplicaChanges | undefined {
    return this.#replica.leadership?.service(ReplicaChanges);
  }

  list(): readonly MemberView[] {
    return this.#replica.isReady ? this.#replica.driver().members : this.#config.members;
  }

  removed(): readonly ReplicaId[] {
    return this.#replica.driver().status().committedMembership.removed;
  }

  waitsFor(id: ReplicaId): string {
    return this.#changes?.waitsFor(id) ?? '';
  }

  /**
   * Returns the replicas that should store artifacts: all members, including those without a vote yet. A
   * voter that is being removed stays in the list until its removal is committed.
   */
  holders(): readonly MemberView[] {
    const members = this.list();
    const before = this.#changes?.before ?? [];
    return [...members, ...before.filter(({ id }) => !members.some((one) => one.id === id))];
  }

  /**
   * Returns the sets of voters in each of which an artifact needs a majority now. During a change of the
   * membership, these are the old and the new one.
   */
  electorates(): readonly (readonly ReplicaId[])[] {
    const { membership, committedMembership } = this.#replica.driver().status();
    const planned = this.#changes?.planned;
    return [votersOf(membership), votersOf(committedMembership), ...(planned ? [planned] : [])];
  }

  add(address: Address, by: ApiToken = ROOT): Promise<ReplicaChange> {
    return this.#changes?.add(address, by) ?? Promise.reject(notLeader());
  }

  remove(id: ReplicaId, by: ApiToken = ROOT): Promise<ReplicaChange> {
    return this.#changes?.remove(id, by) ?? Promise.reject(notLeader());
  }
}
