/**
 * The API calls for named tokens. A token gives access to the API with a role (`view`, `deploy` or
 * `operate`), and optionally only to the functions whose names begin with a prefix. The cluster stores only
 * the hash of a token's secret. Each export is the record of one call (see call.ts).
 */
import { z } from 'zod';
import { ROLES, type ApiToken } from '../../core/model/cluster/token.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { hashOfSecret, isSecret, newSecret } from '../resources/credentials/token-secret.ts';
import { parseLifetime, parseToken, storedName } from '../resources/credentials/token.ts';
import type { Call } from './call.ts';
import { jsonBody } from './http-input.ts';

export const getCaller: Call<'getCaller'> = {
  role: 'view',
  http: [
    { route: 'GET /v1/caller', summary: 'Returns the name, role, prefix and expiry of the caller’s token' },
  ],
  handle: (_request, { by }) => tokenView(by),
};

export const listTokens: Call<'listTokens'> = {
  role: 'operate',
  action: 'list tokens',
  needsAllNames: true,
  http: [{ route: 'GET /v1/tokens', summary: 'Lists the named tokens, without their secrets' }],
  handle: async (_request, { backend }) => ({ rows: (await backend.read()).tokens.list().map(tokenView) }),
};

export const createToken: Call<'createToken'> = {
  role: 'operate',
  action: 'create tokens',
  needsAllNames: true,
  mutates: true,
  audit: ({ role, prefix }) => ({ detail: `role ${role}${prefix && `, prefix ${prefix}`}` }),
  http: [
    {
      route: 'POST /v1/tokens',
      summary: 'Creates a token; only this response contains its secret',
      body: jsonBody(
        'required',
        'send {"name": "ci", "role": "deploy"}; add "prefix" to limit the token to some functions',
        () => ({
          name: z.string(),
          role: z.enum(ROLES),
          prefix: z
            .string()
            .default('')
            .describe('limits the token to functions whose names begin with this; empty: all functions'),
          expiresInMs: z.number().optional().describe('its lifetime; omitted: it does not expire'),
        }),
      ),
      sets: () => ({ token: newSecret() }),
      isNeverRetried: true,
    },
  ],
  async handle(request, { backend, by }) {
    const asked = parseToken(request);
    const token = request.token === '' ? newSecret() : request.token;
    if (!isSecret(token))
      throw invalidField(
        'token',
        'not a secret',
        'omit it, or send "baton_" and 32 random bytes in hexadecimal',
      );
    const expiresMs = await backend.tokens.create(
      { ...asked, hash: hashOfSecret(token), expiresInMs: parseLifetime(request.expiresInMs, 'expiresInMs') },
      parseRequestId(request.requestId, by),
      by,
    );
    return { ...asked, token, expiresMs };
  },
};

export const revokeToken: Call<'revokeToken'> = {
  role: 'operate',
  action: 'revoke tokens',
  needsAllNames: true,
  mutates: true,
  http: [{ route: 'DELETE /v1/tokens/{name}', summary: 'Revokes a token' }],
  async handle(request, { backend, by }) {
    const name = storedName(request.name, 'change tokens.api of each replica');
    await backend.tokens.revoke(name, parseRequestId(request.requestId, by), by);
    return { name };
  },
};

function tokenView({ name, role, prefix, createdMs, expiresMs }: ApiToken): api.Token {
  return { name, role, prefix, createdMs, expiresMs };
}
