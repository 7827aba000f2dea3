/** Tokens as the common issuers write them, against rules as users write them. */
import { expect, it } from 'vitest';
import { jwt } from '../../../src/api/resources/function-keys/access-settings.ts';
import { settingWarnings } from '../../../src/api/resources/documents/spec-warnings.ts';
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
  if ('refusal' in verdict) return `refused ${/claim (\S+)/.exec(verdict.refusal)?.[1] ?? 'type'}`;
  return verdict.lacksScope ? 'lacks a scope' : verdict.subject;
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
  ['a part of a scope', { claims: { scope: 'orders' } }, { scope: 'orders:read' }, 'lacks a scope'],
  // RFC 6750, section 3.1: only a token that is otherwise valid can be mended by asking for a scope.
  ['no scope at all', { claims: { scp: 'use' } }, {}, 'lacks a scope'],
  ['neither the scope nor a role', { claims: { scope: 'use', role: 'admin' } }, {}, 'refused role'],
  ['neither the scope nor the subject', { claims: { scope: 'use' }, subjects: 'bo' }, {}, 'refused sub'],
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
  [{ issuer: GITHUB, subjects: 'repo:acme@*/shop@*:*' }, false],
  [{ issuer: GITHUB, subjects: 'repo:*@1001/*' }, true],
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

// https://docs.github.com/actions/reference/security/oidc, on immutable subject claims
it.each([
  ['acme/shop', 'acme/shop', true],
  ['acme@1001/shop@2002', 'acme/shop', true],
  ['acme@1001/blog@2003', 'acme/blog', false],
])(
  'with the hint’s rule for acme/shop, the subject repo:%s of %s is admitted: %s',
  (name, repository, admits) => {
    const [hint = ''] = settingWarnings({ jwt: ruleOf({ issuer: GITHUB }) });
    const [, claim = '', value = ''] = /set jwt\.claims\.(\w+) to ([^ ,]+)/.exec(hint) ?? [];
    const rule = { issuer: GITHUB, claims: { [claim]: value.replace('OWNER/REPO', 'acme/shop') } };
    const sub = `repo:${name}:ref:refs/heads/main`;
    expect(settingWarnings({ jwt: ruleOf(rule) })).toEqual([]);
    expect(verdictOf(rule, { sub, repository }) === sub).toBe(admits);
  },
);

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
