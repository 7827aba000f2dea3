/** API tokens: a role, and the function names that it applies to (docs/operate/tokens.md). */
import type { Digest } from '../../lib/ids.ts';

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

export function reaches({ prefix }: Pick<ApiToken, 'prefix'>, name: string): boolean {
  return name.startsWith(prefix);
}
