import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { hostAddress, hostKeys } from '../../../src/api/resources/host-identity.ts';
import { newJoinToken, parseJoinToken } from '../../../src/api/resources/credentials/join-token.ts';
import type { HostIssuer } from '../../../src/ports/host-crypto.ts';
import { newAuthority, successorOf } from '../../../src/tls/authority.ts';
import { endsSoon } from '../../../src/tls/certificate.ts';
import { certifyHost } from '../../../src/tls/host-certificates.ts';
import { earlierAuthority } from './earlier-authority.ts';

function pair(namedCurve = 'P-256'): { publicKey: string; privateKey: string } {
  return generateKeyPairSync('ec', {
    namedCurve,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
}

const [own, other] = [pair(), pair()];
const publicKeys = { nats: '', controlPlane: '', dataPlane: own.publicKey, worker: other.publicKey };
const HOST = { address: 'b.example', number: 4, publicKeys };
const SETTINGS = {
  crossCertificates: [],
  lifetimeMs: 60_000,
  apiNames: ['api.example'],
  callerNames: ['fn.example'],
};

describe('an address', () => {
  it.each([
    ['A.Example.', 'a.example'],
    ['127.0.0.2', '127.0.0.2'],
    ['[2001:DB8:0:0::1]', '2001:db8::1'],
  ])('%s has the one spelling %s', (text, address) => {
    expect(hostAddress(text, 'address')).toBe(address);
  });

  it.each([
    ...['', 'a b', 'a"b', 'a\nb', 'a.example:7100', '*.example', '-a', 'a..b', '\u212Aa', 'a'.repeat(64)],
    ...[
      '0.0.0.0',
      '::',
      '127.1',
      '010.0.0.1',
      '224.0.0.1',
      'fe80::1%eth0',
      '::ffff:10.0.0.1',
      'f.baton.localhost',
    ],
  ])('%j is refused', (text) => {
    expect(() => hostAddress(text, 'address')).toThrow(/^address: [^\n]*$/);
  });
});

it.each([
  ['a private key', { worker: other.privateKey }],
  ['another curve', { worker: pair('P-384').publicKey }],
  ['a missing key', { worker: '' }],
  ['one key for two processes', { worker: own.publicKey }],
  ['a replica’s key on a worker host', { nats: pair().publicKey }],
])('public keys are refused for %s', (_case, change) => {
  expect(() => hostKeys({ ...publicKeys, ...change }, false, 'publicKeys')).toThrow(/^publicKeys/);
});

it('a join token holds the fingerprint, and a truncated one is refused', () => {
  const fingerprint = `sha256:${'ab'.repeat(32)}`;
  expect(parseJoinToken(newJoinToken(fingerprint))).toEqual({ fingerprint });
  expect(() => parseJoinToken(newJoinToken(fingerprint).slice(0, -1))).toThrow('incomplete');
});

describe('the certificates of a host', () => {
  it('have only its own ids, roles and names', async () => {
    const { chains } = await certifyHost({ ...(await newAuthority('test')), ...SETTINGS }, HOST);
    const [dataPlane, worker] = [new X509Certificate(chains.dataPlane), new X509Certificate(chains.worker)];
    expect([chains.nats, chains.controlPlane]).toEqual(['', '']);
    expect([worker.subject, worker.subjectAltName]).toEqual(['OU=worker\nCN=w4', 'DNS:b.example']);
    expect([dataPlane.subject, dataPlane.subjectAltName]).toEqual([
      'OU=data-plane\nCN=dp4',
      'DNS:b.example, DNS:*.baton.localhost, DNS:fn.example, IP Address:127.0.0.1, DNS:localhost',
    ]);
  });

  it('cause no warning when their renewal is due', async () => {
    const issuer = { ...(await newAuthority('test')), ...SETTINGS, lifetimeMs: 3_600_000 };
    const isWarned = async (ageMs: number): Promise<boolean> =>
      endsSoon(new X509Certificate((await certifyHost(issuer, HOST, Date.now() - ageMs)).chains.worker));
    expect([await isWarned(1_200_000), await isWarned(2_400_000)]).toEqual([false, true]);
  });

  it.each([
    ['this release', () => newAuthority('test')],
    ['an earlier release, with path length 0', earlierAuthority],
  ])('are accepted after two replacements by a client with only an authority of %s', async (_case, make) => {
    const first = await make();
    const second = await successorOf(first, Date.now());
    const third = await successorOf(second, Date.now());
    const issuer: HostIssuer = { ...third, ...SETTINGS, crossCertificates: [third.cross, second.cross] };
    const { chains } = await certifyHost({ ...issuer, lifetimeMs: 3_600_000 }, HOST);
    const server = createServer({ cert: chains.dataPlane, key: own.privateKey }, (socket) =>
      socket.on('error', () => undefined),
    );
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const accepts = async ({ cert }: { cert: string }): Promise<boolean> => {
      const { port } = server.address() as AddressInfo;
      const socket = connect({ host: '127.0.0.1', port, ca: cert, rejectUnauthorized: false });
      await once(socket, 'secureConnect');
      socket.destroy();
      return socket.authorized;
    };
    const verdicts = await Promise.all([first, second, third, await newAuthority('test')].map(accepts));
    expect(verdicts).toEqual([true, true, true, false]);
  });
});
