/**
 * The pure parts of access: settings as users write them, token buckets, client addresses, origins, and the
 * table of keys.
 */
import { describe, expect, it } from 'vitest';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { admitsCaller } from '../../../src/core/access/callers.ts';
import { clientBehindProxies, clientNetwork } from '../../../src/core/access/client-address.ts';
import { allowsOrigin } from '../../../src/core/access/cors.ts';
import { RateLimiter } from '../../../src/core/access/rate-limiter.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { CorsRule } from '../../../src/core/model/functions/access.ts';
import { settingsAfter, type FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import { functionName, functionUid } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { artifactOf, put, remove } from '../metadata/commands.ts';

const parse = (keys: object): FunctionSettings =>
  parseFunctionDocument({ name: 'a', artifact: 'a'.repeat(64), entry: 'a.js', ...keys }).settings;
const JWT = { issuer: 'https://login.example.com', audience: 'shop' };

describe('settings', () => {
  it.each([
    [{ rateLimit: '100/s' }, { rateLimit: { requests: 100, windowMs: 1_000, per: 'function' } }],
    [{ rateLimit: '5/10m per key' }, { rateLimit: { requests: 5, windowMs: 600_000, per: 'key' } }],
    [{ rateLimit: { rate: '9/day', per: 'client' } }, { rateLimit: { windowMs: 86_400_000, per: 'client' } }],
    [{ maxBody: '1k' }, { maxBody: 1_024 }],
    [{ maxBody: '1.5MiB' }, { maxBody: 1_572_864 }],
    [{ maxBody: '100' }, { maxBody: 100 }],
    [{ cors: '*' }, { cors: { origins: ['*'], credentials: false } }],
    [{ cors: ['HTTPS://Bücher.example:443/'] }, { cors: { origins: ['https://xn--bcher-kva.example'] } }],
    [
      { cors: { origins: 'http://a, http://b', credentials: 'true' } },
      { cors: { origins: ['http://a', 'http://b'], credentials: true } },
    ],
  ])('%j is understood, and its canonical form is accepted again', (written, canonical) => {
    expect(parse(written)).toMatchObject(canonical);
    expect(parse(parse(written))).toEqual(parse(written));
  });

  it.each([
    [{ access: 'private' }, /^access: /],
    [{ access: 'jwt' }, /^jwt: required/],
    [{ jwt: JWT }, /^jwt: has no effect/],
    [{ access: 'jwt', jwt: { issuer: JWT.issuer } }, /^jwt.audience: missing/],
    [{ access: 'jwt', jwt: { ...JWT, jwksUrl: 'file:///keys' } }, /^jwt.jwksUrl: /],
    [{ rateLimit: 100 }, /^rateLimit: write REQUESTS\/TIME/],
    [{ rateLimit: '0/s' }, /^rateLimit.requests: /],
    [{ maxBody: '1 lot' }, /^maxBody: /],
    [{ cors: 'shop.example.com' }, /^cors.origins.0: write/],
    [{ cors: { origins: '*', credentials: true } }, /^cors.credentials: /],
  ])('%j is refused by name', (written, message) => {
    expect(() => parse(written)).toThrow(message);
  });

  it('keep the access and its jwt until a deployment gives another access', () => {
    const current = { access: 'jwt', jwt: JWT } as const;
    expect(settingsAfter(current, { settings: {}, percent: 100 })).toEqual(current);
    expect(settingsAfter(current, { settings: { access: 'key' }, percent: 10 })).toEqual({ access: 'key' });
    expect(settingsAfter(current, { settings: { access: 'public' }, percent: 100 })).toBeUndefined();
  });
});

describe('a rate limit', () => {
  const uid = functionUid(1);
  const limit = { requests: 3, windowMs: 1_000, per: 'client' } as const;

  it('admits one burst, and then one request per step', () => {
    const limiter = new RateLimiter();
    const waits = [0, 0, 0, 0, 334, 334].map((atMs) => Math.round(limiter.take(uid, 'a', limit, atMs)));
    expect(waits).toEqual([0, 0, 0, 333, 0, 333]);
    expect(limiter.take(uid, 'b', limit, 334)).toBe(0);
  });

  it('counts the usage of other data planes, up to a bounded debt', () => {
    const limiter = new RateLimiter();
    limiter.subtract({ uid, subject: 'a', count: 1_000_000 }, limit, 0);
    expect(limiter.take(uid, 'a', limit, 5_000)).toBeGreaterThan(0);
    expect(limiter.take(uid, 'a', limit, 5_334)).toBe(0);
    expect(limiter.takeUsage()).toEqual([{ uid, subject: 'a', count: 1 }]);
  });

  it('has bounded memory, and many clients do not reset the limit of a function', () => {
    const limiter = new RateLimiter();
    limiter.subtract({ uid, subject: '', count: 3 }, limit, 0);
    for (let i = 0; i < limits.rateBuckets + 2; i++) limiter.take(uid, `${i}`, limit, 0);
    expect(limiter.size).toBeLessThanOrEqual(limits.rateBuckets);
    expect(limiter.takeUsage()).toHaveLength(limits.rateUsageRows);
    expect(limiter.take(uid, '', limit, 0)).toBeGreaterThan(0);
  });

  it('counts a client by an address that it cannot choose', () => {
    expect(clientBehindProxies('1.1.1.1, 2.2.2.2:5000, 10.0.0.1', (one) => one === '10.0.0.1')).toBe(
      '2.2.2.2',
    );
    expect(clientNetwork('2001:db8::1')).toBe(clientNetwork('2001:DB8:0:0:ffff::2'));
    expect(clientNetwork('2001:db8::1')).not.toBe(clientNetwork('2001:db8:0:1::1'));
    expect(clientNetwork('::ffff:1.2.3.4')).toBe('1.2.3.4');
  });
});

it.each([
  ['https://a.b.example.com', true],
  ['https://example.com', false],
  ['https://evilexample.com', false],
  ['https://a.example.com.evil.test', false],
  ['http://a.example.com', false],
])('the origin https://*.example.com allows %s: %s', (origin, isAllowed) => {
  expect(allowsOrigin(parse({ cors: 'https://*.example.com' }).cors as CorsRule, origin)).toBe(isAllowed);
});

it('keys survive a snapshot, and are deleted with their function', () => {
  const state = new MetadataState();
  const key = { kind: 'create-key', function: functionName('shop'), name: 'a', createdMs: 1 } as const;
  const create = (index: number, nonce: string): string | undefined =>
    state.apply(index, { ...key, hash: artifactOf(index), requestId: { base: 0, nonce } }).outcome?.kind;
  expect(create(1, 'early')).toBe('not-found');
  state.apply(2, put('shop'));
  expect([create(3, 'first'), create(4, 'again')]).toEqual(['done', 'key-exists']);
  const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
  expect([copy.hash(), copy.specIndex, copy.tables.keys.size]).toEqual([state.hash(), 3, 1]);
  state.apply(5, remove('shop'));
  expect([state.tables.keys.size, state.tables.keys.digest]).toEqual([0, 0]);
});

describe('the callers of an internal function', () => {
  const settings = parse({ access: 'internal', callers: 'shop-, billing' });

  it('are names, prefixes, and the function itself', () => {
    const admitted = ['shop-cart', 'shop', 'billing', 'billing-eu', 'billing--pr1', 'own'].filter((caller) =>
      admitsCaller({ name: 'own', settings }, caller),
    );
    expect(admitted).toEqual(['shop-cart', 'billing', 'own']);
  });

  it('include their copies in the same preview', () => {
    const copy = { name: 'own--pr1', settings: { ...settings, preview: { name: 'pr1', expiresMs: 0 } } };
    expect([admitsCaller(copy, 'billing--pr1'), admitsCaller(copy, 'billing--pr2')]).toEqual([true, false]);
  });

  it.each([
    [{}, ['billing', 'shop-*']],
    [{ access: 'internal' }, ['billing', 'shop-*']],
    [{ access: 'internal', callers: [] }, []],
    [{ access: 'internal', callers: '*' }, undefined],
    [{ access: 'public' }, undefined],
  ])('after a deployment with %j are %j', (keys, callers) => {
    expect(settingsAfter(settings, { settings: parse(keys), percent: 100 })?.callers).toEqual(callers);
  });
});
