/** The API methods for tokens. They run on the leader. */
import { ROLES, ROOT, type ApiToken } from '../../core/model/token.ts';
import { isLabel, tokenName } from '../../lib/ids.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { hashOfSecret, isSecret, newSecret } from './access.ts';
import type { TokenBackend } from './backend.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from './request-id.ts';
import type { Caller } from './rights.ts';

export function tokenView({ name, role, prefix, createdMs }: ApiToken): api.Token {
  return { name, role, prefix, createdMs };
}

/** @throws BatonError `invalid-argument` */
export function parseToken(asked: Pick<api.Token, 'name' | 'role' | 'prefix'>): Caller {
  const { prefix } = asked;
  const name = storedName(asked.name, 'take another name');
  const role = ROLES.find((one) => one === asked.role);
  if (role === undefined)
    throw invalidField(
      'role',
      `${JSON.stringify(asked.role.slice(0, 40))} is not a role`,
      `use ${ROLES.join(', ')}`,
    );
  if (!isLabel(prefix) && !isLabel(`${prefix}a`))
    throw invalidField(
      'prefix',
      `no function's name begins with ${JSON.stringify(prefix.slice(0, 80))}`,
      'use a-z, 0-9 and "-", without a wildcard, such as shop-',
    );
  return { name, role, prefix };
}

function storedName(text: string, hint: string): string {
  if (text === ROOT.name) throw invalidField('name', `${text} is the token of the configuration`, hint);
  if (isSecret(text)) throw invalidField('name', 'this is a secret', 'give the name of the token');
  return tokenName(text);
}

export async function createToken(
  tokens: TokenBackend,
  request: api.CreateTokenRequest,
  by: ApiToken,
): Promise<api.CreateTokenReply> {
  const asked = parseToken(request);
  const token = request.token === '' ? newSecret() : request.token;
  if (!isSecret(token))
    throw invalidField(
      'token',
      'not a secret',
      'leave it out, or send "baton_" and 32 random bytes in hexadecimal',
    );
  await tokens.create({ ...asked, hash: hashOfSecret(token) }, parseRequestId(request.requestId, by), by);
  return { ...asked, token };
}

export async function revokeToken(
  tokens: TokenBackend,
  request: api.RevokeTokenRequest,
  by: ApiToken,
): Promise<api.RevokeTokenReply> {
  const name = storedName(request.name, 'change tokens.api of each replica');
  await tokens.revoke(name, parseRequestId(request.requestId, by), by);
  return { name };
}
