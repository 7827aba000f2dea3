/**
 * Lists the members of the Raft group with their addresses, for the Raft driver. The log decides who is a
 * member. Until it has a membership, the members are the founders, the replicas with which the cluster began.
 * The configuration wins for the addresses of the ids that it lists, so that a replica can move to another
 * host.
 */
import type { MemberView } from '../../api/server/backend.ts';
import type { Address, Member, Membership } from '../../core/raft/membership.ts';
import type { ControlPlaneConfig, MemberAddress } from '../config.ts';

/**
 * Returns the addresses as the log stores them. They have no scheme there, because a cluster may turn on TLS
 * later.
 */
export function addressOf({ id, grpc, http }: MemberAddress): Address {
  return { id, grpc, http: http.replace(/^https?:\/\//, '') };
}

export function foundersIn({ members }: Pick<ControlPlaneConfig, 'members'>): Member[] {
  return members.map((member) => ({ isLearner: false, ...addressOf(member) }));
}

export class Members {
  readonly #config: Pick<ControlPlaneConfig, 'members'>;
  readonly #founders: readonly Member[];
  readonly #scheme: string;
  #of: Membership | undefined;
  #configured: readonly MemberAddress[] = [];
  #list: readonly MemberView[] = [];

  constructor(config: Pick<ControlPlaneConfig, 'members'>, founders: readonly Member[]) {
    this.#config = config;
    this.#founders = founders;
    this.#scheme = config.members.some(({ http }) => http.startsWith('https:')) ? 'https' : 'http';
  }

  /** Returns the members. The list is cached until the membership or the configured members change. */
  of(membership: Membership): readonly MemberView[] {
    const { members } = this.#config;
    if (membership === this.#of && members === this.#configured) return this.#list;
    this.#of = membership;
    this.#configured = members;
    this.#list = (membership.index === 0 ? this.#founders : membership.members).map((member) => ({
      ...member,
      http: `${this.#scheme}://${member.http}`,
      ...this.#configured.find(({ id }) => id === member.id),
    }));
    return this.#list;
  }
}
