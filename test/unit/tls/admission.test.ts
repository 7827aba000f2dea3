/**
 * The clients that a replica serves, by certificate, key and token; and clients that know only the
 * authority's fingerprint.
 */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { Agent, get, type RequestOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { fetchAuthority } from '../../../src/api/client/authority.ts';
import { ApiClient } from '../../../src/api/client/client.ts';
import { hashOfSecret, newSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { NO_REQUEST } from '../../../src/core/metadata/table.ts';
import { hostAndPort } from '../../../src/lib/host-port.ts';
import { fingerprintOf, keyHashOf } from '../../../src/tls/certificate.ts';
import type { IdentityFiles, TlsFiles } from '../../../src/tls/files.ts';
import { connectTo } from '../../../src/tls/connect.ts';
import { Identity } from '../../../src/tls/identity.ts';
import { Trust, type ClientTls } from '../../../src/tls/trust.ts';
import { holder, LONG_AGO_MS, testAuthority } from '../../fixtures/certificates.ts';
import { crossCertificate } from '../../fixtures/cross-certificate.ts';
import { startReplica, type TestReplica } from '../api/replica.ts';
import { quiet } from '../system/quiet-logger.ts';

const directory = mkdtempSync(join(tmpdir(), 'baton-admission-'));
afterAll(() => rmSync(directory, { recursive: true }));
const ours = await testAuthority(directory);
const R1 = holder('r1', 'replica');
const NAMED = newSecret();
// In the form of a named token, which must not help it.
const TOKENS = { api: newSecret(), replica: 'the-replicas-token', worker: 'the-workers-token' };
const SOON = { timeout: 15_000 };

const hashOf = ({ cert }: TlsFiles) => keyHashOf(new X509Certificate(readFileSync(cert)).publicKey);
const fingerprint = ({ cert }: { cert: string }) => fingerprintOf(new X509Certificate(cert));

async function withPeers(...listed: TlsFiles[]) {
  const files = await ours.files(R1);
  const peers = join(dirname(files.ca), 'peers');
  const list = (...keys: TlsFiles[]) =>
    writeFileSync(peers, `\ufeff# members\r\n${keys.map((one) => `${hashOf(one)} # one\r\n`).join('')}`);
  list(...listed);
  return { files: { ...files, peers }, list };
}

async function serve(files: IdentityFiles, servesAnonymous = true): Promise<TestReplica> {
  const replica = await startReplica({
    identity: new Identity(files, quiet),
    tokens: TOKENS,
    servesAnonymous,
  });
  onTestFinished(() => replica.close());
  const token = { name: 'ci', role: 'view', prefix: '', hash: hashOfSecret(NAMED), createdMs: 0 } as const;
  replica.state.apply(1, { kind: 'create-token', requestId: NO_REQUEST, token });
  return replica;
}

/** @returns a function that asks for the caller's name, or the reason of the refusal */
function overGrpc({ grpc }: TestReplica, identity: ClientTls, token?: string): () => Promise<string> {
  const client = new ApiClient({ servers: [grpc], token, identity, timeoutMs: 30_000 });
  onTestFinished(() => client.close());
  return () =>
    client.call('getCaller', {}).then(
      ({ name }) => name,
      (error: Error) => error.message,
    );
}

async function overHttp({ http }: TestReplica, tls: ClientTls, token?: string, more: RequestOptions = {}) {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const options = { headers, agent: false, secureContext: tls.context, path: '/v1/caller', ...more };
  const [response] = await once(get(http.replace('http:', 'https:'), options), 'response');
  const { name, message } = JSON.parse(await text(response));
  return String(name ?? message);
}

describe('with optional client certificates', async () => {
  const listed = await ours.files(holder('r2', 'replica'));
  const none = new Trust(ours.cert);
  const person = await ours.identity(holder('ann', 'client', []));
  const removed = await ours.identity(holder('w3', 'worker'));
  const ONLY_NAMED = 'without an accepted client certificate, only named tokens are valid';
  const NO_MEMBER =
    'the key of the certificate "w3" is not in tls.peers: its host is not a member of the cluster';

  it.each([
    ['no certificate and a named token', none, NAMED, 'ci'],
    ['no certificate and no token', none, undefined, 'the token is missing or wrong, or was revoked'],
    [
      'no certificate and an unknown token',
      none,
      newSecret(),
      'the token is missing or wrong, or was revoked',
    ],
    ['no certificate and tokens.api', none, TOKENS.api, ONLY_NAMED],
    ['no certificate and tokens.replica', none, TOKENS.replica, ONLY_NAMED],
    ['an unlisted client and a named token', person, NAMED, 'ci'],
    ['an unlisted client and tokens.api', person, TOKENS.api, ONLY_NAMED],
    ['an unlisted process and a named token', removed, NAMED, NO_MEMBER],
    ['a listed process and tokens.api', new Identity(listed), TOKENS.api, 'root'],
  ])('both APIs decide alike for %s', async (_who, tls, token, expected) => {
    const replica = await serve((await withPeers(listed)).files);
    expect(await overGrpc(replica, tls, token)()).toBe(expected);
    expect(await overHttp(replica, tls, token)).toBe(expected);
  });

  it('artifact downloads still need a certificate', async () => {
    const path = `/internal/artifacts/${'0'.repeat(64)}`;
    expect(await overHttp(await serve(await ours.files(R1)), none, TOKENS.worker, { path })).toBe(
      'a client certificate is required',
    );
  });
});

it('by default a named token needs a certificate with a listed key', async () => {
  const replica = await serve((await withPeers()).files, false);
  expect(await overGrpc(replica, new Trust(ours.cert), NAMED)()).toBe('a client certificate is required');
  expect(await overHttp(replica, await ours.identity(holder('ann', 'client', [])), NAMED)).toBe(
    'the key of the certificate "ann" is not in tls.peers',
  );
});

it('admits a new key at once, and closes only the connections of a removed key', async () => {
  const [stays, leaves] = [await ours.files(R1), await ours.files(R1)];
  const { files, list } = await withPeers(stays);
  const replica = await serve(files);
  list(stays, leaves);
  const ask = overGrpc(replica, new Identity(leaves), TOKENS.api);
  expect(await ask()).toBe('root');
  const open = async (of: TlsFiles) => {
    const socket = new Identity(of).secure(connectTo(hostAndPort(replica.grpc)), '127.0.0.1', {
      ALPNProtocols: ['h2'],
    });
    onTestFinished(() => void socket.destroy());
    await once(socket, 'data');
    return socket.on('error', () => undefined).resume();
  };
  const [kept, closed] = [await open(stays), await open(leaves)];
  list(stays);
  await expect.poll(() => closed.destroyed, SOON).toBe(true);
  expect(await ask()).toContain('its host is not a member');
  expect(kept.destroyed).toBe(false);
  list(stays, leaves);
  await expect.poll(ask, SOON).toBe('root');
});

it('does not start with a damaged list of peers, and keeps its keys if the list is damaged later', async () => {
  const listed = await ours.files(R1);
  const { files } = await withPeers(listed);
  const replica = await serve(files);
  writeFileSync(files.peers, '# members\nsha256:12\n');
  expect(() => new Identity(files)).toThrow('peers:2: not the hash of a key');
  expect(await overHttp(replica, await ours.identity(R1), TOKENS.api)).toContain('is not in tls.peers');
  expect(await overHttp(replica, new Identity(listed), TOKENS.api)).toBe('root');
});

it('serves a kept-alive connection after its certificate has expired', async () => {
  const replica = await serve(await ours.files(R1));
  const [client, agent] = [await ours.identity(R1), new Agent({ keepAlive: true })];
  onTestFinished(() => agent.destroy());
  expect(await overHttp(replica, client, TOKENS.api, { agent })).toBe('root');
  const later = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(client.certificate.validTo) + 1_000);
  onTestFinished(() => later.mockRestore());
  expect(await overHttp(replica, client, TOKENS.api, { agent })).toBe('root');
});

it('a gRPC client reconnects with its current certificate', async () => {
  const [first, second] = [await ours.files(R1), await ours.files(R1)];
  const { files, list } = await withPeers(first);
  const renewing = Object.assign(new Trust(ours.cert), { context: new Identity(first).context });
  const ask = overGrpc(await serve(files), renewing, TOKENS.api);
  expect(await ask()).toBe('root');
  list();
  await expect.poll(ask, SOON).toContain('is not in tls.peers');
  renewing.context = new Identity(second).context;
  list(second);
  await expect.poll(ask, SOON).toBe('root');
});

describe('after the authority was replaced', async () => {
  const next = await testAuthority(directory);
  async function replaced(ca: string, crossFromMs = Date.now()): Promise<TlsFiles> {
    const files = await next.files(R1);
    writeFileSync(
      files.cert,
      readFileSync(files.cert, 'utf8') + (await crossCertificate(next, ours, crossFromMs)),
    );
    writeFileSync(files.ca, ca);
    return files;
  }

  it.each([
    ['the old', ours.cert],
    ['the new', next.cert],
    ['both', ours.cert + next.cert],
  ])('a replica that trusts %s is verified by clients of either', async (_which, ca) => {
    const replica = await serve(await replaced(ca));
    for (const { cert } of [ours, next]) expect(await overGrpc(replica, new Trust(cert), NAMED)()).toBe('ci');
  });

  it('an expired cross-certificate matters only to clients of the old one', async () => {
    const replica = await serve(await replaced(ours.cert + next.cert, LONG_AGO_MS));
    expect(await overHttp(replica, await next.identity(R1), TOKENS.api)).toBe('root');
  });

  it('either fingerprint finds its authority', async () => {
    const { grpc } = await serve(await replaced(ours.cert + next.cert));
    for (const one of [ours, next])
      expect(await fetchAuthority(grpc, fingerprint(one))).toEqual({
        pem: one.cert,
        fingerprint: fingerprint(one),
      });
  });
});

describe('fetchAuthority', async () => {
  const theirs = await testAuthority(directory, 'theirs');

  it('without a fingerprint returns the authority that verifies the server', async () => {
    const files = await ours.files(R1);
    writeFileSync(files.ca, theirs.cert + ours.cert + ours.key);
    const { grpc } = await serve(files, false);
    expect((await fetchAuthority(grpc, undefined)).fingerprint).toBe(fingerprint(ours));
    await expect(fetchAuthority(grpc, fingerprint(theirs))).rejects.toThrow('untrusted CA');
  });

  it('accepts a replica at an address that its certificate lacks, and so do calls', async () => {
    const replica = await serve(await ours.files(holder('r1', 'replica', ['a.example'])));
    const { pem } = await fetchAuthority(replica.grpc, fingerprint(ours));
    const client = new ApiClient({
      servers: [replica.grpc],
      identity: new Trust(pem),
      token: undefined,
      timeoutMs: 30_000,
    });
    onTestFinished(() => client.close());
    await expect(client.call('getCluster', {})).rejects.toThrow('token');
  });

  it('refuses another authority, a worker, another port and a server without TLS', async () => {
    const { grpc, http } = await serve(await ours.files(holder('w1', 'worker')));
    await expect(fetchAuthority(grpc, fingerprint(theirs))).rejects.toThrow(
      'has another authority than sha256:',
    );
    await expect(fetchAuthority(grpc, fingerprint(ours))).rejects.toThrow('has the role worker');
    await expect(fetchAuthority(new URL(http).host, undefined)).rejects.toThrow('not the gRPC port');
    const plain = await startReplica();
    onTestFinished(() => plain.close());
    await expect(fetchAuthority(plain.grpc, undefined)).rejects.toThrow('does not use TLS');
  });

  it('does not ask for a client certificate at the port of a data plane', async () => {
    const { cert, key } = await ours.files(holder('dp1', 'data-plane'));
    const server = createSecureServer({ cert: readFileSync(cert), key: readFileSync(key) });
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    await expect(fetchAuthority(`127.0.0.1:${port}`, undefined)).rejects.toThrow('not the gRPC port');
  });
});
