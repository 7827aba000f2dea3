/**
 * Reads and updates the identity that a replica stores beside its log, such as its epoch and whether it
 * votes. It also chooses the founders, the replicas with which the cluster began.
 *
 * The list of founders comes from the configuration at first. A stored list overrides the configuration, so a
 * mistaken one could not be corrected any more. It therefore counts only once it is proven: this replica has
 * received entries as a voter under that list, or has had a leader.
 */
import type { Member } from '../../core/raft/membership.ts';
import type { LogStore, OpenedStore, StoreIdentity } from '../../ports/log-store.ts';
import type { ControlPlaneConfig } from '../config.ts';
import { foundersIn } from '../membership/members.ts';

export class ReplicaIdentity {
  readonly founders: readonly Member[];
  /** The folder to which the replica's damaged log was moved, if it started empty for that reason. */
  readonly damagedLog: string | undefined;
  readonly #store: LogStore;
  #identity: StoreIdentity;
  #written: Promise<void> = Promise.resolve();

  constructor(store: LogStore, opened: Extract<OpenedStore, { kind: 'ready' }>, config: ControlPlaneConfig) {
    const { identity, snapshot, entries } = opened;
    const listed = foundersIn(config);
    const stored = identity.founders ?? [];
    const isUsed = identity.voter && (snapshot !== undefined || entries.length > 0);
    const isProven = isUsed && stored.some(({ id }) => id === config.replica);
    this.founders = isProven ? stored.map((one) => listed.find(({ id }) => id === one.id) ?? one) : listed;
    this.damagedLog = opened.damagedLog;
    this.#store = store;
    // A directory that was recovered, or written by an earlier release, has entries but no proven list. Its
    // entries do not prove the configured list, so an empty one is stored until there is a leader.
    this.#identity = { ...identity, founders: isUsed && !isProven ? [] : this.founders };
  }

  get epoch(): number {
    return this.#identity.epoch;
  }

  /**
   * The hash of the copy from which this epoch was recovered (recovery.ts). It is 0 if the epoch did not
   * begin with a recovery, or this replica has no entries of it yet.
   */
  get origin(): number {
    return this.#identity.origin ?? 0;
  }

  /** Resolves when the change and all earlier ones are durable. */
  update(change: Partial<StoreIdentity>): Promise<void> {
    const identity = (this.#identity = { ...this.#identity, ...change });
    return (this.#written = this.#written.then(() => this.#store.setIdentity(identity)));
  }

  /** Stores the founders if they were not proven yet. Call this once there is a leader, which proves them. */
  async confirmFounders(): Promise<void> {
    if (this.#identity.founders?.length === 0) await this.update({ founders: this.founders });
  }

  /** Resolves when all writes have ended, and never rejects. */
  settled(): Promise<void> {
    return this.#written.catch(() => undefined);
  }
}
