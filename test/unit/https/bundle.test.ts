/** Certificates and keys as people have them. */
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { describe, expect, it } from 'vitest';
import { enableRequestOf, hsts } from '../../../src/api/resources/https-settings.ts';
import { withChainWarnings } from '../../../src/api/resources/views/https-views.ts';
import { HttpsTable } from '../../../src/core/metadata/https-table.ts';
import { certify, issue, newAuthority } from '../../../src/tls/authority.ts';
import { readBundle } from '../../../src/tls/bundle.ts';
import { chainWarnings, LACKS_ISSUER } from '../../../src/tls/chain-warnings.ts';
import type { Certificate } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { certificateOf, DAY_MS } from './fixtures.ts';

const holder = {
  id: 'shop',
  role: 'data-plane',
  hosts: ['Shop.example.com', '*.example.org', '192.0.2.1'],
} as const;
const [root, unrelated] = [await newAuthority('company'), await newAuthority('other')];
const { cert, key } = await issue(root, holder);
const expired = await issue(root, holder, Date.now() - 400 * DAY_MS);
const nameless = await issue(root, { ...holder, hosts: [] });
const exported = (type: 'sec1' | 'pkcs8', cipher?: string): string =>
  createPrivateKey(key).export({ type, format: 'pem', ...(cipher && { cipher, passphrase: 'secret' }) });

describe('a bundle', () => {
  it.each([
    ['two files', cert + root.cert, key],
    ['the chain reversed, twice, and with a stranger', root.cert + unrelated.cert + cert + cert, key],
    ['one file with other text', `Bag Attributes\n${key}\nsubject=x\n${root.cert}${cert}`, ''],
    ['CRLF', (cert + root.cert).replaceAll('\n', '\r\n'), key.replaceAll('\n', '\r\n')],
    ['files joined without a newline', cert.trim() + root.cert.trim(), key],
    [
      'SEC 1 after its parameters',
      cert + root.cert,
      `-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n${exported('sec1')}`,
    ],
  ])('is read from %s', (_how, certText, keyText) => {
    expect(readBundle(certText, keyText, 'valid')).toMatchObject({
      chain: cert + root.cert,
      key,
      names: ['shop.example.com', '*.example.org'],
      issuer: 'company',
    });
  });

  it('may have an RSA key in PKCS #1', async () => {
    const pair = generateKeyPairSync('rsa', {
      modulusLength: 2_048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
    });
    const rsa = await certify(root, holder, pair.publicKey, { fromMs: Date.now(), lifetimeMs: DAY_MS });
    expect(readBundle(rsa, pair.privateKey, 'valid').chain).toBe(rsa);
    expect(() => readBundle(cert, pair.privateKey, 'valid')).toThrow('does not match');
  });

  it.each([
    ['key: the private key does not match the certificate', cert, expired.key],
    ['key: the private key is encrypted', cert, exported('pkcs8', 'aes-256-cbc')],
    ['key: the private key is encrypted', cert, exported('sec1', 'aes-256-cbc')],
    ['key: no private key', cert, ''],
    ['key: the private key is damaged', cert, key.slice(0, 100)],
    ['cert: the certificate "shop" expired on', expired.cert, expired.key],
    ['cert: the certificate "shop" has no DNS name', nameless.cert, nameless.key],
    ['cert: no certificate in PEM format', key, key],
    ['cert: a certificate is damaged', cert + root.cert.slice(0, 200), key],
    ['cert: the chain is over the limit of 64 KiB', cert.replace('\n', `\n${'A'.repeat(66_000)}`), key],
  ])('is refused with "%s"', (message, certText, keyText) => {
    expect(() => readBundle(certText, keyText, 'valid')).toThrow(message);
  });

  it('has a warning if it lacks its issuer, or if that has expired', () => {
    const warnings = (text: string): string[] => chainWarnings(readBundle(text, key, 'valid').chain);
    expect([cert, cert + unrelated.cert, cert + root.cert].map(warnings)).toEqual([
      [LACKS_ISSUER],
      [LACKS_ISSUER],
      [],
    ]);
    expect([root.cert, rootCertificates[0] ?? ''].flatMap(chainWarnings)).toEqual([]);
    expect(chainWarnings(cert + expired.cert)).toEqual([expect.stringContaining('expired on')]);
  });

  it('without its issuer has that warning in the list too', () => {
    const table = new HttpsTable();
    const certificates = [cert, cert + root.cert].map((chain, i) =>
      certificateOf(`s${i}.example.com`, 0, { chain, isUploaded: true }),
    );
    table.restore({ https: [{ certificates }] });
    const rows = certificates.map(({ fingerprint }) => ({ id: fingerprint, reason: '' }) as Certificate);
    expect(withChainWarnings(rows, table).map(({ reason }) => reason)).toEqual([LACKS_ISSUER, '']);
  });

  it('has the id of RFC 9773: the authority’s key identifier and the serial number', () => {
    const [authority, serial] = readBundle(cert, key, 'valid')
      .renewalId.split('.')
      .map((part) => Buffer.from(part, 'base64url'));
    expect(authority).toHaveLength(20);
    expect(new X509Certificate(root.cert).raw.includes(authority ?? '')).toBe(true);
    expect(
      new X509Certificate(cert).raw.includes(Buffer.from([2, serial?.length ?? 0, ...(serial ?? [])])),
    ).toBe(true);
  });
});

it.each([
  ['true', { maxAge: 31_536_000 }],
  ['false', false],
  ['180d', { maxAge: 15_552_000 }],
  [0, { maxAge: 0 }],
  [
    { maxAge: '600', includeSubDomains: 'true', preload: false },
    { maxAge: 600, includeSubDomains: true },
  ],
  ['soon', undefined],
])('hsts: %j is %j', (written, canonical) => {
  expect(hsts.safeParse(written).data).toEqual(canonical);
  expect(hsts.safeParse(canonical ?? written).data).toEqual(canonical);
});

it('names the bound of a time for hsts that is too long', () => {
  expect(hsts.safeParse('9999d').error?.issues[0]?.message).toBe('must be at most 315360000 s (ten years)');
});

it('the default directory does not replace another one', () => {
  const texts = {
    requestId: '',
    email: '',
    directory: '',
    ca: '',
    eabKeyId: '',
    eabHmacKey: '',
    resolver: '',
  };
  const request = { ...texts, skipCheck: false, ignoreRateLimits: false };
  const example = { ...request, email: 'ops@example.com' };
  expect(() => enableRequestOf(example)).toThrow('email: public authorities refuse');
  expect(enableRequestOf({ ...example, directory: 'https://ca.test/dir' }).email).toBe(example.email);
  const { directory } = enableRequestOf(request);
  expect(enableRequestOf(request, directory).directory).toBe(directory);
  expect(() => enableRequestOf(request, 'https://ca.test/dir')).toThrow('account is at https://ca.test/dir');
  expect(enableRequestOf({ ...request, directory }, 'https://ca.test/dir').directory).toBe(directory);
});
