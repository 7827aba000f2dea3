/**
 * Checks the rights of an API token (docs/operate/users.md#tokens). Its role decides which calls it may make,
 * and service.ts checks that before each handler. Its prefix limits it to functions whose names begin with
 * that, although the prefix `shop-` does not cover `shop--next`, which belongs to `shop`. The handlers apply
 * the prefix, usually with `reachedName`.
 */
import { hasRole, reaches, type ApiToken, type Role } from '../../../core/model/cluster/token.ts';
import { BatonError } from '../../../lib/errors.ts';
import { functionName, type FunctionName } from '../../../lib/ids.ts';

export type Caller = Pick<ApiToken, 'name' | 'role' | 'prefix'>;

/** The rights that one API call needs. */
export interface Right {
  /** The lowest role that may make the call. */
  readonly role: Role;
  /** The words that complete "token ci may not …" in the error. */
  readonly action?: string;
  /** Set this to reject tokens with a prefix, for a call that would give them access outside it. */
  readonly needsAllNames?: true;
}

export function forbidden({ name }: Caller, action: string, hint: string): BatonError {
  return new BatonError('forbidden', `token ${name} may not ${action}`, { fields: { token: name }, hint });
}

/** @throws BatonError `forbidden` */
export function demandRight(by: Caller, { role, action = 'read', needsAllNames }: Right): void {
  if (!hasRole(by, role))
    throw forbidden(by, `${action}: its role is ${by.role}`, `use a token with the role ${role}`);
  if (needsAllNames === true && by.prefix !== '')
    throw forbidden(by, `${action}: it has the prefix ${by.prefix}`, 'use a token without a prefix');
}

/**
 * Parses the name of a function, and checks that it is within the token's prefix.
 * @throws BatonError `forbidden` if it is not, whether or not there is such a function
 */
export function reachedName(by: Caller, text: string, path?: string): FunctionName {
  const name = functionName(text, path);
  if (reaches(by, name)) return name;
  // A name such as shop--next is a tag or a preview of the function shop, so the hint may name that function.
  const [original] = name.split('--');
  const hint =
    name.includes('--') && !reaches(by, original ?? '')
      ? `that name belongs to the function ${original}; use another token`
      : 'use a name that begins with the prefix, or another token';
  throw forbidden(by, `access ${name}: it has the prefix ${by.prefix}`, hint);
}

/** @throws BatonError `unauthorized` */
export function demandUnexpired({ name, expiresMs }: ApiToken, nowMs: number): void {
  if (expiresMs === undefined || nowMs < expiresMs) return;
  throw new BatonError('unauthorized', `token ${name} expired on ${timeText(expiresMs)}`, {
    fields: { token: name },
    hint: 'get a new one with baton token create',
  });
}

/**
 * Checks that a token does not extend its own life by creating another one.
 * @param expiresMs the expiry of the other token, or undefined if it never expires
 * @throws BatonError `forbidden`
 */
export function demandNoLaterExpiry(by: ApiToken, other: string, expiresMs: number | undefined): void {
  if (by.expiresMs === undefined || (expiresMs !== undefined && expiresMs <= by.expiresMs)) return;
  throw forbidden(
    by,
    `create ${other}, which would outlive it: it expires on ${timeText(by.expiresMs)}`,
    'pass a shorter --expires, or use a token that lasts longer',
  );
}

/** Formats a time as `2031-05-17 09:30:00 UTC`. */
const timeText = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
