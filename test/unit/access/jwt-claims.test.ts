/** Tokens as the common issuers write them, against rules as users write them. */
import { expect, it } from 'vitest';
import { jwt } from '../../../src/api/resources/access-settings.ts';
import { settingWarnings } from '../../../src/api/resources/spec-warnings.ts';
import { changedSettings, changesOf } from '../../../src/cli/deploy/project/settings.ts';
import { demandNoStrangers } from '../../../src/control-plane/functions/setting-checks.ts';
import { judgeClaims } from '../../../src/core/access/jwt-claims.ts';

const GITHUB = 'https://token.actions.githubusercontent.com';
const GOOGLE = 'https://accounts.google.com';
const entra = (tenant: string): string => `https://login.microsoftonline.com/${tenant}/v2.0`;
const ruleOf = (written: object): ReturnType<typeof jwt.parse> =>
  jwt.parse({ issuer: 'https://id.test', audience: 'shop', ...written });

function verdictOf(written: object, claims: object, type = 'JWT'): string | undefined {
  const rule = ruleOf(written);
  const verdict = judgeClaims(rule, { iss: rule.issuer, aud: 'shop', sub: 'ann', ...claims }, type);
  return 'refusal' in verdict
    ? `refused ${/claim (\S+)/.exec(verdict.refusal)?.[1] ?? 'type'}`
    : verdict.subject;
}

it.each<[string, object, object, string | undefined]>([
  ['Auth0', {}, { iss: 'https://id.test/', aud: ['shop', 'https://id.test/userinfo'] }, 'ann'],
  [
    'Auth0, a role',
    { claims: { 'https://shop.test/roles': 'admin' } },
    { 'https://shop.test/roles': ['admin'] },
    'ann',
  ],
  ['a scope', { claims: { scope: 'orders:write' } }, { scope: 'openid orders:write' }, 'ann'],
  ['a part of a scope', { claims: { scope: 'orders' } }, { scope: 'orders:read' }, 'refused scope'],
  ['Cognito', {}, { aud: undefined, client_id: 'shop' }, 'ann'],
  ['Cognito, another client', {}, { aud: undefined, client_id: 'bank' }, 'refused aud'],
  [
    'a token of this client for another API',
    {},
    { aud: 'bank', client_id: 'shop', azp: 'shop' },
    'refused aud',
  ],
  [
    'Entra, version 1',
    { issuer: entra('t1'), audience: ['shop', 'api://shop'] },
    { iss: 'https://sts.windows.net/t1/', aud: 'api://shop' },
    'ann',
  ],
  ['Entra, another tenant', { issuer: entra('t1') }, { iss: entra('t2') }, 'refused iss'],
  [
    'Entra, several tenants',
    { issuer: entra('organizations'), claims: { tid: 't1,t2' } },
    { iss: entra('t2'), tid: 't2' },
    'ann',
  ],
  [
    'Google',
    { issuer: GOOGLE, claims: { email_verified: true } },
    { iss: 'accounts.google.com', email_verified: true },
    'ann',
  ],
  [
    'Firebase',
    { claims: { firebase: { sign_in_provider: 'password' } } },
    { firebase: { sign_in_provider: 'anonymous' } },
    'refused firebase.sign_in_provider',
  ],
  [
    'Keycloak',
    { audience: undefined, claims: { azp: 'shop' }, subjectClaim: 'email' },
    { aud: 'account', azp: 'shop', sub: undefined, email: 'a@b' },
    'a@b',
  ],
  ['Keycloak, no subject', {}, { sub: undefined }, undefined],
  ['no subject under a rule', { subjects: 'a*' }, { sub: undefined }, 'refused sub'],
  ['no claim that names the caller', { subjectClaim: 'email' }, {}, 'refused email'],
  ['Keycloak, a refresh token', {}, { typ: 'Refresh' }, 'refused type'],
  [
    'GitHub',
    { subjects: 'repo:acme/*:ref:*/main' },
    { sub: 'repo:acme/a:ref:refs/heads/main' },
    'repo:acme/a:ref:refs/heads/main',
  ],
  ['GitHub, a stranger', { subjects: 'repo:acme/*' }, { sub: 'repo:stranger/repo:acme/x' }, 'refused sub'],
  ['overlapping ends', { subjects: 'an*nn' }, {}, 'refused sub'],
  [
    'GitLab',
    { claims: { project_id: '7', ref_protected: 'true' } },
    { project_id: 7, ref_protected: 'false' },
    'refused ref_protected',
  ],
  [
    'Kubernetes',
    { claims: { 'kubernetes.io.namespace': 'shop' } },
    { aud: ['shop'], 'kubernetes.io': { namespace: 'shop' } },
    'ann',
  ],
  ['a number as the subject', {}, { sub: 17 }, '17'],
])('%s', (_title, rule, claims, expected) => {
  expect(verdictOf(rule, claims)).toBe(expected);
  expect(ruleOf({ audience: undefined, ...ruleOf(rule) })).toEqual(ruleOf(rule));
});

it('refuses tokens for other purposes', () => {
  expect(['at+jwt', 'logout+jwt'].map((type) => verdictOf({}, {}, type))).toEqual(['ann', 'refused type']);
});

it.each<[object, boolean]>([
  [{ issuer: GITHUB }, true],
  [{ issuer: `${GITHUB}/`, claims: { ref: 'refs/heads/main' } }, true],
  [{ issuer: GITHUB, subjects: 'repo:acme/a:*,repo:acme*' }, true],
  [{ issuer: GITHUB, subjects: 'repo:acme/*' }, false],
  [{ issuer: GITHUB, claims: { repository_owner_id: 65 } }, false],
  [{ issuer: GITHUB, subjects: '*' }, false],
  [{ issuer: `${GITHUB}/acme-enterprise` }, false],
  [{ issuer: 'https://gitlab.com' }, true],
  [{ issuer: GOOGLE, claims: { email_verified: true } }, true],
  [{ issuer: GOOGLE, claims: { email: '*@acme.test' } }, false],
  [{ issuer: entra('common') }, true],
  [{ issuer: entra('t1') }, false],
])('%j admits strangers: %s', (written, admits) => {
  expect(settingWarnings({ jwt: ruleOf(written) })).toHaveLength(admits ? 1 : 0);
});

it('lets a function that admits strangers be deployed again, but no new one', () => {
  const after = { jwt: ruleOf({ issuer: GITHUB }) };
  expect(() =>
    demandNoStrangers({ before: { jwt: { audience: 'shop', issuer: GITHUB } }, after }),
  ).not.toThrow();
  expect(() => demandNoStrangers({ before: undefined, after })).toThrow('every repository on GitHub');
});

it('sets and unsets one claim with --set', () => {
  const after = (...set: string[]): unknown =>
    changedSettings({ jwt: { claims: { a: ['1'] } } }, changesOf({ set }))['jwt'];
  expect(after('jwt.claims.b.c=2')).toEqual({ claims: { a: ['1'], 'b.c': '2' } });
  expect(after('jwt.claims.a-')).toEqual({});
});
