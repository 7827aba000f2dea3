/**
 * The membership is the list of a cluster's replicas, as its Raft log records it (section 4.1 of Ongaro's
 * thesis on Raft; docs/internals/adr/0043-membership.md). This file has its types and their operations, and
 * changes.ts decides when a leader may change it. The founders are the cluster's first members.
 *
 *   MB1  A replica uses the last membership in its log, committed or not. A truncation restores the one
 *        before.
 *   MB2  While a log has no membership entry, the members are the founders, who all vote.
 */
import { assert } from '../../lib/assert.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

/** The API addresses of a replica, each as HOST:PORT. The core only stores them. */
export interface Address {
  readonly id: ReplicaId;
  readonly grpc: string;
  readonly http: string;
}

export interface Member extends Address {
  /** A learner receives the log, and counts for no majority. */
  readonly isLearner: boolean;
}

export interface Membership {
  /** The index of this membership's log entry, or 0 for the founders. */
  readonly index: number;
  /**
   * The hash of the founders' ids, which all messages carry as `memberHash`. It never changes, so a founder
   * that lacks later changes of the membership still accepts those messages.
   */
  readonly foundersHash: number;
  readonly members: readonly Member[];
  /**
   * The ids of the last `limits.removedReplicas` removed replicas, oldest first. They are not accepted again.
   */
  readonly removed: readonly ReplicaId[];
}

export interface MembershipCodec {
  /** Returns the data of a log entry that records the membership. */
  readonly encode: (membership: Membership) => Uint8Array;
  /** Returns the membership in the data of any entry or snapshot, if there is one. */
  readonly find: (data: Uint8Array) => Membership | undefined;
}

export type MembershipChange =
  /** `add` adds the replica as a learner. For a learner that exists, it corrects the addresses. */
  ({ readonly kind: 'add' } & Address) | { readonly kind: 'promote' | 'remove'; readonly id: ReplicaId };

export const majorityOf = (voters: number): number => Math.floor(voters / 2) + 1;

export function votersOf({ members }: Pick<Membership, 'members'>): ReplicaId[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

export function memberOf({ members }: Membership, id: ReplicaId): Member | undefined {
  return members.find((member) => member.id === id);
}

/**
 * Returns the membership of the founders (MB2). It has no addresses, because those are in the configuration.
 */
export function foundedBy(ids: readonly ReplicaId[]): Membership {
  const members = ids.map((id) => ({ id, grpc: '', http: '', isLearner: false }));
  return { index: 0, foundersHash: hashMembers(ids), members, removed: [] };
}

/** Returns the membership after the change. The caller must set its index. */
export function withChange(before: Membership, change: MembershipChange): Membership {
  const { id } = change;
  if (change.kind === 'promote') {
    const members = before.members.map((one) => (one.id === id ? { ...one, isLearner: false } : one));
    return { ...before, members };
  }
  const members = before.members.filter((member) => member.id !== id);
  if (change.kind === 'add')
    return {
      ...before,
      members: [...members, { id, grpc: change.grpc, http: change.http, isLearner: true }],
    };
  return { ...before, members, removed: [...before.removed, id].slice(-limits.removedReplicas) };
}

/** The memberships of one log, oldest first. */
export class MembershipHistory {
  #all: Membership[];

  constructor(first: Membership) {
    this.#all = [first];
  }

  /** The membership in force: the last one in the log, committed or not (MB1). */
  get latest(): Membership {
    return this.at(Number.POSITIVE_INFINITY);
  }

  /** Returns the membership in force at this index, which must not be below the log's snapshot. */
  at(index: number): Membership {
    const found = this.#all.findLast((membership) => membership.index <= index);
    assert(found !== undefined, 'every index has a membership');
    return found;
  }

  /** Call this when the log was written from `index` on, with the memberships among the new entries. */
  replaceFrom(index: number, written: readonly Membership[]): void {
    if (written.length === 0 && this.latest.index < index) return;
    this.#all = [...this.#all.filter((membership) => membership.index < index), ...written];
  }
}

/** Returns the FNV-1a hash of the sorted ids. */
function hashMembers(members: readonly ReplicaId[]): number {
  let hash = 0x811c9dc5;
  for (const char of members.toSorted().join(',')) {
    hash = Math.imul(hash ^ (char.codePointAt(0) ?? 0), 0x01000193);
  }
  return hash >>> 0;
}
