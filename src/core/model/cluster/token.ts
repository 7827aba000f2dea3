/**
 * An API token has a role, and a prefix of the function names that it applies to
 * (docs/operate/users.md#tokens). Tokens are replicated with the metadata, and the API checks calls against
 * them.
 */
import type { Digest } from '../../../lib/ids.ts';
import { CAPABILITIES } from '../capabilities.ts';

/** The roles, each of which may do all that those before it may. */
export const ROLES = ['view', 'deploy', 'operate'] as const;
export type Role = (typeof ROLES)[number];

export interface ApiToken {
  readonly name: string;
  readonly role: Role;
  /** The token reaches only functions whose names begin with this. An empty prefix reaches all. */
  readonly prefix: string;
  /** The SHA-256 of the secret. */
  readonly hash: Digest;
  /** The time of its creation, by the wall clock of the leader that proposed it. */
  readonly createdMs: number;
  /** The wall-clock time at which the token expires, if it does. */
  readonly expiresMs?: number | undefined;
}

/**
 * This stands for the token of the configuration, or for no token where none is configured. It is not stored,
 * and has all rights.
 */
export const ROOT: ApiToken = { name: 'root', role: 'operate', prefix: '', hash: '' as Digest, createdMs: 0 };

export function hasRole({ role }: Pick<ApiToken, 'role'>, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed);
}

/**
 * Whether a name belongs to a prefix. Tokens, quotas and entries of the setting `callers` all use this rule.
 * It has one exception. `shop--pr-1` names a copy or a revision of the function `shop` (address.ts), so it
 * does not belong to the prefix `shop-`, which ends inside that separator.
 */
export function reaches({ prefix }: Pick<ApiToken, 'prefix'>, name: string): boolean {
  if (!name.startsWith(prefix)) return false;
  const end = prefix.length;
  return !(name[end] === '-' && name[end - 1] === '-' && name[end - 2] !== '-' && name[end + 1] !== '-');
}

export type PrefixRule = typeof reaches;

/** The rule of earlier versions, which lacks that exception. */
const beginsWith: PrefixRule = ({ prefix }, name) => name.startsWith(prefix);

/**
 * Returns the rule that the replicated state machine uses at this version. A command must have the same
 * outcome on replicas of two releases, and when an old log is replayed.
 */
export function prefixRuleAt(clusterVersion: number): PrefixRule {
  return clusterVersion >= CAPABILITIES.previewOwners ? reaches : beginsWith;
}
