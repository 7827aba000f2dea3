/** JWTs against a real issuer on loopback, with a clock that the test moves. */
import { SignJWT, UnsecuredJWT } from 'jose';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { joseJwt } from '../../../src/adapters/jwt/jose-jwt.ts';
import { systemClock } from '../../../src/os/clock.ts';
import type { JwtRule } from '../../../src/core/model/functions/access.ts';
import { JwtCheck } from '../../../src/data-plane/access/jwt-check.ts';
import { KeySets } from '../../../src/data-plane/access/key-sets.ts';
import { limits } from '../../../src/lib/limits.ts';
import { Issuer, signingKey } from '../../fixtures/issuer.ts';
import { quiet } from '../system/quiet-logger.ts';

let issuer: Issuer;
let jwt: JwtCheck;
let passedMs = 0;
const clock = { ...systemClock, now: () => passedMs, wall: () => Date.now() + passedMs };

beforeEach(async () => {
  issuer = await Issuer.start();
  passedMs = 0;
  const keySets = new KeySets({
    clock,
    logger: quiet,
    jwt: joseJwt,
    file: undefined,
    onFetch: () => undefined,
  });
  jwt = new JwtCheck(clock, joseJwt, keySets);
});
afterEach(() => issuer.close());

/** As the gate does it. @returns the caller, or why it is refused */
async function check(token: string, audience = 'shop', more: Partial<JwtRule> = {}): Promise<string> {
  const rule = { issuer: issuer.url, audience, ...more };
  const verdict = jwt.recall(token, rule) ?? (await jwt.verify(token, rule));
  return typeof verdict === 'string' ? verdict : (verdict.message ?? verdict.reason);
}

it('remembers a token for its own audience only, and until it expires', async () => {
  const token = await issuer.token({ sub: 'zoë 100%', exp: Math.floor(Date.now() / 1_000) + 200 });
  expect(await check(token)).toBe('jwt:zo%C3%AB%20100%25');
  expect(jwt.recall(token, { issuer: issuer.url, audience: 'shop' })).toBeDefined();
  expect(await check(token, 'other')).toMatch(/claim aud/);
  passedMs = 201_000;
  expect(await check(token)).toBe('the token has expired');
});

it('refuses symmetric and unsigned tokens, another issuer, and other claims under a remembered signature', async () => {
  const claims = { iss: issuer.url, aud: 'shop', exp: Date.now() };
  const secret = Buffer.from(JSON.stringify(issuer.keys[0]?.jwk));
  expect(await check(await new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(secret))).toMatch(
    /asymmetric/,
  );
  expect(await check(new UnsecuredJWT(claims).encode())).toMatch(/asymmetric/);
  expect(await check(await issuer.token({ iss: 'https://other.example' }))).toMatch(/claim iss/);
  const [ann, boss] = [await issuer.token(), await issuer.token({ sub: 'boss' })];
  expect(await check(ann)).toBe('jwt:ann');
  expect(await check(boss.replace(/[^.]*$/, ann.split('.')[2] ?? ''))).toMatch(/not signed/);
});

it('picks up a rotated key at its first token, and then refuses the removed one', async () => {
  const old = await issuer.token();
  expect(await check(old)).toBe('jwt:ann');
  issuer.keys = [await signingKey('second', 'EdDSA')];
  expect(await check(await issuer.token())).toBe('jwt:ann');
  expect(await check(old)).toMatch(/not signed/);
});

it('refuses a key that was removed during a time without requests', async () => {
  const token = await issuer.token();
  await check(token);
  issuer.keys = [];
  passedMs = 2 * limits.keySetAgeMs;
  expect(await check(token)).toMatch(/not signed/);
});

it('tries each key for a token without a key id', async () => {
  issuer.keys = [await signingKey(undefined), await signingKey(undefined)];
  expect(await check(await issuer.token({}, issuer.keys[1]))).toBe('jwt:ann');
});

it('fetches at a bounded rate, however many tokens have unknown keys', async () => {
  const token = await issuer.token({}, await signingKey('unknown'));
  for (let i = 0; i < 10; i++) await check(token);
  expect(issuer.fetches).toBe(3);
  passedMs = limits.keySetPauseMs;
  for (let i = 0; i < 10; i++) await check(token);
  expect(issuer.fetches).toBe(4);
});

it('keeps the last key set while the issuer is down, and is unavailable without one', async () => {
  issuer.isDown = true;
  expect(await check(await issuer.token())).toBe(
    "cannot fetch the keys of the token's issuer: the request for its OpenID configuration returned 503",
  );
  issuer.isDown = false;
  expect(await check(await issuer.token())).toBe('jwt:ann');
  issuer.isDown = true;
  passedMs = 3 * limits.keySetAgeMs;
  expect(await check(await issuer.token({ sub: 'bob' }))).toBe('jwt:bob');
});

it('takes each token without a subject for a caller of its own', async () => {
  const callers = [];
  for (const claims of [{ sub: undefined }, { sub: undefined }, { sub: '' }, { sub: 2 ** 60 }])
    callers.push(await check(await issuer.token({ ...claims, jti: `${callers.length}` } as never)));
  expect(callers.join()).toMatch(/^(?:jwt:unnamed-[\w-]{22},?){4}$/);
  expect(new Set(callers).size).toBe(4);
});

it('checks a remembered token against the rule of each function', async () => {
  const token = await issuer.token();
  expect(await check(token)).toBe('jwt:ann');
  expect(await check(token, 'shop', { subjects: ['bob'] })).toMatch(/claim sub/);
});

it('accepts an issuer with a slash more, and names one that has another name', async () => {
  const token = await issuer.token();
  expect(await check(token, 'shop', { issuer: `${issuer.url}/` })).toBe('jwt:ann');
  expect(await check(token, 'shop', { issuer: `${issuer.url}/realm` })).toContain(
    `names another issuer, "${issuer.url}"`,
  );
});
