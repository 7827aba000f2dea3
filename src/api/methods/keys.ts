/**
 * The API calls for the credentials with which callers call a function (docs/functions/access.md). A key is a
 * lasting secret for one function, of which only the hash is stored. A voucher lets the holder of an API
 * token call internal functions for a few minutes. Each export is the record of one call (see call.ts).
 */
import { z } from 'zod';
import { limits } from '../../lib/limits.ts';
import { unknownFunction } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { isKeySecret, keyName, newKeySecret } from '../resources/credentials/key-secret.ts';
import { pageOf } from '../resources/pages.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { hashOfSecret } from '../resources/credentials/token-secret.ts';
import type { Call } from './call.ts';
import { jsonBody } from './http-input.ts';

/** The bytes that a row's date and framing add to its name, for the size of a page. */
const ROW_BYTES = 16;

export const createKey: Call<'createKey'> = {
  role: 'deploy',
  action: 'create keys',
  mutates: true,
  audit: ({ name }) => ({ detail: name }),
  http: [
    {
      route: 'POST /v1/functions/{function}/keys',
      summary: 'Creates a key for callers of a function; only this response contains its secret',
      body: jsonBody('required', 'send {"name": "billing"}', () => ({ name: z.string() })),
      sets: () => ({ key: newKeySecret() }),
      isNeverRetried: true,
    },
  ],
  async handle(request, { backend, by }) {
    const names = { function: reachedName(by, request.function, 'function'), name: keyName(request.name) };
    const key = request.key === '' ? newKeySecret() : request.key;
    if (!isKeySecret(key))
      throw invalidField(
        'key',
        'not a secret',
        'omit it, or send "baton_key_" and 32 random bytes in hexadecimal',
      );
    const requestId = parseRequestId(request.requestId, by);
    const result = await backend.keys.create({ ...names, hash: hashOfSecret(key), requestId }, by);
    return { ...names, key, ...result };
  },
};

export const listKeys: Call<'listKeys'> = {
  role: 'view',
  paged: ['rows'],
  http: [
    {
      route: 'GET /v1/functions/{function}/keys',
      summary: 'Lists the keys of a function, without their secrets',
    },
  ],
  async handle(request, { backend, by }) {
    const name = reachedName(by, request.function, 'function');
    const state = await backend.read();
    const record = state.get(name);
    if (record === undefined) throw unknownFunction(name);
    const rows = state.tables.keys
      .of(record.uid)
      .map((key) => ({ name: key.name, createdMs: key.createdMs }));
    return pageOf(
      rows,
      request,
      (row) => row.name,
      (row) => row.name.length + ROW_BYTES,
    );
  },
};

export const revokeKey: Call<'revokeKey'> = {
  role: 'deploy',
  action: 'revoke keys',
  mutates: true,
  audit: ({ name }) => ({ detail: name }),
  http: [
    {
      route: 'DELETE /v1/functions/{function}/keys/{name}',
      summary: 'Revokes a key, and responds when all live data planes refuse it',
    },
  ],
  async handle(request, { backend, by }) {
    const names = { function: reachedName(by, request.function, 'function'), name: keyName(request.name) };
    const unconfirmed = await backend.keys.revoke(
      { ...names, requestId: parseRequestId(request.requestId, by) },
      by,
    );
    return { ...names, ...unconfirmed };
  },
};

/** Any replica can sign a voucher, so this call does not need the leader. */
export const createVoucher: Call<'createVoucher'> = {
  role: 'deploy',
  action: 'call internal functions',
  isReadOnly: true,
  isLocal: () => true,
  http: [
    {
      route: 'POST /v1/vouchers',
      summary: `Returns a voucher with which the token's holder can call internal functions for ${limits.voucherMs / 60_000} minutes`,
    },
  ],
  handle: (_request, { backend, by }) => ({ voucher: backend.keys.vouch(by) }),
};
