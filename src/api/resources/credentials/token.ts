/**
 * Validates the name, role, prefix and lifetime of a named API token, for the calls that create, revoke or
 * restore one. A named token is one that the cluster stores, unlike the token in a replica's configuration.
 * Its prefix limits it to the functions whose names begin with that. The command line checks a lifetime with
 * the same function.
 */
import { ROLES, ROOT } from '../../../core/model/cluster/token.ts';
import { isLabel, tokenName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../invalid.ts';
import type { Caller } from './rights.ts';
import { isSecret } from './token-secret.ts';

/** @throws BatonError `invalid-argument` */
export function parseToken(asked: Pick<api.Token, 'name' | 'role' | 'prefix'>): Caller {
  const { prefix } = asked;
  const name = storedName(asked.name, 'use another name');
  const role = ROLES.find((one) => one === asked.role);
  if (role === undefined)
    throw invalidField(
      'role',
      `${JSON.stringify(asked.role.slice(0, 40))} is not a role`,
      `use ${ROLES.join(', ')}`,
    );
  return { name, role, prefix: parsePrefix(prefix) };
}

/**
 * Accepts any text with which a function's name can begin, including the empty one.
 * @throws BatonError `invalid-argument`
 */
export function parsePrefix(prefix: string): string {
  // The appended letter lets the empty prefix pass, and one that ends in "-", as no name may.
  if (isLabel(prefix) || isLabel(`${prefix}a`)) return prefix;
  throw invalidField(
    'prefix',
    `no function name can begin with ${JSON.stringify(prefix.slice(0, 80))}`,
    'use a-z, 0-9 and "-", without a wildcard, such as shop-',
  );
}

/** Validates the name of a stored token. `hint` is shown if the name is that of the configured token. */
export function storedName(text: string, hint: string): string {
  if (text === ROOT.name)
    throw invalidField('name', `${text} is reserved for the token in the configuration`, hint);
  if (isSecret(text)) throw invalidField('name', 'this is a secret', 'give the name of the token');
  return tokenName(text);
}

/** Returns the lifetime in whole milliseconds, or undefined for a token that does not expire. */
export function parseLifetime(ms: number | undefined, path: string): number | undefined {
  if (ms === undefined) return undefined;
  if (ms > 0 && ms <= limits.tokenLifetimeMs) return Math.ceil(ms);
  throw invalidField(
    path,
    `must be more than 0 and at most ${limits.tokenLifetimeMs / 86_400_000} days`,
    'omit it for a token that does not expire',
  );
}
