/** The document of a function in a preview. */
import { expect, it } from 'vitest';
import { nameInPreview, previewDocument, withMovedHosts } from '../../../src/api/client/preview-document.ts';
import { PreviewHosts } from '../../../src/api/client/preview-hosts.ts';

const code = { name: 'api', artifact: 'a'.repeat(64), entry: 'index.mjs' };
const preview = { name: 'pr-12', expiresMs: 1_000, allowCalls: ['alerts'] };

it('has its own name, hosts and outcome targets, and no triggers', () => {
  const document = {
    ...code,
    env: { A: '1' },
    routes: ['Shop.example.com', '*.example.com/x', { route: 'example.com/api', stripPrefix: true }],
    async: { attempts: '3', onSuccess: 'mail', onFailure: 'alerts' },
    triggers: [{ every: '10s' }],
  };
  expect(previewDocument(document, preview)).toEqual({
    ...code,
    name: 'api--pr-12',
    preview,
    env: { A: '1', BATON_PREVIEW: 'pr-12' },
    routes: [
      'pr-12.shop.example.com',
      '*.pr-12.example.com/x',
      { route: 'pr-12.example.com/api', stripPrefix: true },
    ],
    async: { attempts: 3, onSuccess: 'mail--pr-12', onFailure: 'alerts' },
  });
});

it('refuses a name of more than 63 characters', () => {
  expect(nameInPreview('a'.repeat(56), 'pr-12')).toHaveLength(63);
  expect(() => nameInPreview('a'.repeat(57), 'pr-12')).toThrow('longer than 63 characters');
});

const hosts = new PreviewHosts({
  preview: 'pr-12',
  functions: ['api', 'web'],
  routes: ['shop.example.com', 'example.com/api', '*.tenants.example.com', 'xn--bcher-kva.example'],
  deployed: ['admin.example.com'],
  dataPlanes: [{ url: 'http://10.0.0.1:8080', domain: 'fn.example.com' }],
  verbatim: [],
});

it.each([
  ['https://shop.example.com/done?x=1', 'https://pr-12.shop.example.com/done?x=1'],
  ['wss://u:p@Shop.example.com:8443', 'wss://u:p@pr-12.Shop.example.com:8443'],
  ['localhost,shop.example.com example.com', 'localhost,pr-12.shop.example.com pr-12.example.com'],
  ['{"a":["https://example.com/api/v1"]}', '{"a":["https://pr-12.example.com/api/v1"]}'],
  [
    'https://id.example/?to=https%3A%2F%2Fshop.example.com%2Fcb&a=1',
    'https://id.example/?to=https%3A%2F%2Fpr-12.shop.example.com%2Fcb&a=1',
  ],
  ['--origin=https://shop.example.com', '--origin=https://pr-12.shop.example.com'],
  ['*.tenants.example.com', '*.pr-12.tenants.example.com'],
  ['https://bücher.example', 'https://pr-12.bücher.example'],
  ['https://web.fn.example.com/a', 'https://web--pr-12.fn.example.com/a'],
  ['http://10.0.0.1:8080/function/api/a', 'http://10.0.0.1:8080/function/api--pr-12/a'],
])('moves %s', (text, expected) => {
  expect(hosts.moved(text)).toBe(expected);
  expect(hosts.moved(expected)).toBe(expected);
});

it.each([
  'orders@shop.example.com',
  'postgres://app:pw@shop.example.com:5432/shop',
  'https://example.com/blog',
  'https://cdn.shop.example.com https://myshop.example.com https://shop.example.com.au',
  '.example.com',
  'https://cdn.example.net/shop.example.com/logo.png',
  'https://billing.fn.example.com http://10.0.0.2:8080/function/api',
])('leaves %s', (text) => {
  expect(hosts.moved(text)).toBe(text);
});

it('moves the hosts in all keys, except in those that were set for the preview, and names those that stay', () => {
  const document = {
    env: {
      SELF: 'shop.example.com',
      GIVEN: 'shop.example.com',
      ADMIN: 'https://admin.example.com',
      PORT: 80,
    },
    command: ['./serve', '--url', 'https://shop.example.com'],
    jwt: {
      issuer: 'https://id.example.net',
      audience: ['https://example.com/api'],
      claims: { azp: 'shop.example.com' },
    },
    cors: 'https://shop.example.com, https://admin.example.com, https://a.tenants.example.com, https://*.example.com',
  };
  const { document: result, moved, left } = withMovedHosts(document, hosts, new Set(['env.GIVEN']));
  expect(result).toMatchObject({
    env: { ...document.env, SELF: 'pr-12.shop.example.com' },
    command: ['./serve', '--url', 'https://pr-12.shop.example.com'],
    jwt: { issuer: 'https://id.example.net', audience: ['https://pr-12.example.com/api'] },
    cors: {
      origins: [
        'https://pr-12.shop.example.com',
        'https://admin.example.com',
        'https://pr-12.admin.example.com',
        'https://a.tenants.example.com',
        'https://a.pr-12.tenants.example.com',
        'https://*.example.com',
      ],
    },
  });
  expect(moved).toEqual(['env.SELF', 'command', 'jwt.audience', 'jwt.claims.azp', 'cors.origins']);
  expect(left).toEqual([{ key: 'env.ADMIN', host: 'admin.example.com' }]);
});
