/** A client that has pinned an authority calls a server at an address that is not in its certificate. */
import { KeyObject, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { createServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { issue, newAuthority, successorOf, type Issued } from '../../../src/tls/authority.ts';
import { connectTo } from '../../../src/tls/connect.ts';
import { Trust } from '../../../src/tls/trust.ts';
import { holder } from '../../fixtures/certificates.ts';

const ELSEWHERE = ['10.0.0.1'];
const ours = await newAuthority('ours');

async function call(pinned: Issued, shown: Issued): Promise<string> {
  const host = '127.0.0.1';
  const server = createServer(shown, (socket) => socket.on('error', () => undefined).end('served'));
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return text(new Trust(pinned.cert).secure(connectTo({ host, port }), host));
}

async function operatorsAuthority(): Promise<Issued> {
  const x509 = await import('@peculiar/x509');
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: 'O=shop, CN=root',
    signingAlgorithm: algorithm,
    keys,
    extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
  });
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { cert: certificate.toString('pem'), key };
}

it('accepts a replica of the cluster’s own authority', async () => {
  expect(await call(ours, await issue(ours, holder('r1', 'replica', ELSEWHERE)))).toBe('served');
});

it('accepts it also after a replacement of the authority that the client has missed', async () => {
  const next = await successorOf(ours, Date.now());
  const { cert, key } = await issue(next, holder('r1', 'replica', ELSEWHERE));
  expect(await call(ours, { cert: cert + next.cross, key })).toBe('served');
});

it.each([[ELSEWHERE], [['127.0.0.1']]])('refuses a worker whose certificate is for %j', async (hosts) => {
  await expect(call(ours, await issue(ours, holder('w1', 'worker', hosts)))).rejects.toThrow(
    'has the role worker',
  );
});

it('refuses a replica of another cluster', async () => {
  const theirs = await issue(await newAuthority('theirs'), holder('r1', 'replica'));
  await expect(call(ours, theirs)).rejects.toThrow('untrusted CA');
});

it('checks the name if the authority is the operator’s', async () => {
  const authority = await operatorsAuthority();
  expect(await call(authority, await issue(authority, holder('r1', 'replica')))).toBe('served');
  await expect(call(authority, await issue(authority, holder('r1', 'replica', ELSEWHERE)))).rejects.toThrow(
    'is for other hosts',
  );
});
