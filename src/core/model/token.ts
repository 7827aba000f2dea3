/** API tokens: a role, and the function names that it applies to (docs/operate/users.md#tokens). */
import type { Digest } from '../../lib/ids.ts';
import { CAPABILITIES } from './capabilities.ts';

/** Each may do all that those before it may. */
export const ROLES = ['view', 'deploy', 'operate'] as const;
export type Role = (typeof ROLES)[number];

export interface ApiToken {
  readonly name: string;
  readonly role: Role;
  /** It reaches only functions whose names begin with this. Empty: all. */
  readonly prefix: string;
  /** SHA-256 of the secret. */
  readonly hash: Digest;
  /** Wall clock of the leader that proposed it. */
  readonly createdMs: number;
  /** Wall clock. Absent: it does not expire. */
  readonly expiresMs?: number | undefined;
}

/** The token of the configuration, or no token where none is configured. It is not stored, and has all rights. */
export const ROOT: ApiToken = { name: 'root', role: 'operate', prefix: '', hash: '' as Digest, createdMs: 0 };

export function hasRole({ role }: Pick<ApiToken, 'role'>, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed);
}

/**
 * The only rule for whether a name belongs to a prefix: of a token, a quota or an entry of `callers`. `shop--pr-1` is a preview or a tag
 * of `shop` (address.ts), so the prefix `shop-`, which ends inside that separator, does not reach it.
 */
export function reaches({ prefix }: Pick<ApiToken, 'prefix'>, name: string): boolean {
  if (!name.startsWith(prefix)) return false;
  const end = prefix.length;
  return !(name[end] === '-' && name[end - 1] === '-' && name[end - 2] !== '-' && name[end + 1] !== '-');
}

export type PrefixRule = typeof reaches;

const beginsWith: PrefixRule = ({ prefix }, name) => name.startsWith(prefix);

/** For the replicated state machine: a command must have the same outcome on replicas of two releases, and when an old log is replayed. */
export function prefixRuleAt(clusterVersion: number): PrefixRule {
  return clusterVersion >= CAPABILITIES.previewOwners ? reaches : beginsWith;
}
