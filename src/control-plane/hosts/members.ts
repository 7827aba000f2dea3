/** The membership, as the changes of hosts need it. */
import type { ApiToken } from '../../core/model/token.ts';
import { BatonError } from '../../lib/errors.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { MemberAddress } from '../config.ts';

export interface ReplicasBackend {
  list(): readonly (MemberAddress & { readonly isLearner?: boolean })[];
  add(address: MemberAddress, by: ApiToken): Promise<{ readonly waitsFor: string }>;
  remove(id: ReplicaId, by: ApiToken): Promise<{ readonly waitsFor: string }>;
}

export function fixedMembers(members: readonly MemberAddress[]): ReplicasBackend {
  const refuse = (): Promise<never> =>
    Promise.reject(new BatonError('unsupported', 'the members cannot change'));
  return { list: () => members, add: refuse, remove: refuse };
}
