/**
 * The stored identity of a replica, and its founders. Stored founders override the configuration, so a list must be proven before it does:
 * by entries that a voter received under it, or by a leader.
 */
import type { Member } from '../../core/raft/membership.ts';
import type { LogStore, OpenedStore, StoreIdentity } from '../../ports/log-store.ts';
import type { ControlPlaneConfig } from '../config.ts';
import { foundersIn } from '../membership/members.ts';

export class ReplicaIdentity {
  readonly founders: readonly Member[];
  /** The replica started empty, because its log was damaged and moved to this folder. */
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
    // The entries of a recovered directory, or of one from an earlier release, do not prove the present list.
    this.#identity = { ...identity, founders: isUsed && !isProven ? [] : this.founders };
  }

  get epoch(): number {
    return this.#identity.epoch;
  }

  /** 0: the epoch did not begin with a recovery, or this replica has no entries of it yet. */
  get origin(): number {
    return this.#identity.origin ?? 0;
  }

  /** Resolves when the change and all earlier ones are durable. */
  update(change: Partial<StoreIdentity>): Promise<void> {
    const identity = (this.#identity = { ...this.#identity, ...change });
    return (this.#written = this.#written.then(() => this.#store.setIdentity(identity)));
  }

  /** There is a leader with these founders. */
  async confirmFounders(): Promise<void> {
    if (this.#identity.founders?.length === 0) await this.update({ founders: this.founders });
  }

  /** Never rejects. */
  settled(): Promise<void> {
    return this.#written.catch(() => undefined);
  }
}
