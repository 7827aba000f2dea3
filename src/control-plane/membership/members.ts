/**
 * The members with their addresses. The log decides who is a member. The configuration wins for the addresses of the ids that it lists, so
 * that a replica can move to another host.
 */
import type { MemberView } from '../../api/server/backend.ts';
import type { Address, Member, Membership } from '../../core/raft/membership.ts';
import type { ControlPlaneConfig, MemberAddress } from '../config.ts';

/** The log has no scheme, because a cluster may turn on TLS later. */
export function addressOf({ id, grpc, http }: MemberAddress): Address {
  return { id, grpc, http: http.replace(/^https?:\/\//, '') };
}

export function foundersIn({ members }: Pick<ControlPlaneConfig, 'members'>): Member[] {
  return members.map((member) => ({ isLearner: false, ...addressOf(member) }));
}

export class Members {
  readonly #configured: readonly MemberAddress[];
  readonly #founders: readonly Member[];
  readonly #scheme: string;
  #of: Membership | undefined;
  #list: readonly MemberView[] = [];

  constructor({ members }: Pick<ControlPlaneConfig, 'members'>, founders: readonly Member[]) {
    this.#configured = members;
    this.#founders = founders;
    this.#scheme = members.some(({ http }) => http.startsWith('https:')) ? 'https' : 'http';
  }

  of(membership: Membership): readonly MemberView[] {
    if (membership === this.#of) return this.#list;
    this.#of = membership;
    this.#list = (membership.index === 0 ? this.#founders : membership.members).map((member) => ({
      ...member,
      http: `${this.#scheme}://${member.http}`,
      ...this.#configured.find(({ id }) => id === member.id),
    }));
    return this.#list;
  }
}
