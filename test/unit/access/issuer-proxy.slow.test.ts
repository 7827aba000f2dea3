/**
 * Issuers' keys follow the proxy variables, as curl reads them
 * (https://everything.curl.dev/usingcurl/proxies/env.html).
 */
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { fetchKeySet } from '../../../src/adapters/jwt/key-set.ts';
import { Issuer } from '../../fixtures/issuer.ts';

let issuer: Issuer;
let port = 0;
/** Whether the issuer's name leads to it without the proxy. */
let isReachable = true;

beforeEach(async () => {
  issuer = await Issuer.start();
  port = Number(new URL(issuer.url).port);
  issuer.url = `http://login.test:${port}`;
  isReachable = true;
  for (const name of ['http_proxy', 'no_proxy', 'NO_PROXY']) vi.stubEnv(name, undefined);
  const { lookup } = dns;
  vi.spyOn(dns, 'lookup').mockImplementation(((
    _name: string,
    options: object,
    done: (error: unknown) => void,
  ) =>
    isReachable
      ? lookup('127.0.0.1', options, done)
      : done(Object.assign(new Error('no such name'), { code: 'ENOTFOUND' }))) as typeof dns.lookup);
});
afterEach(() => {
  issuer.close();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const OPEN = 'HTTP/1.1 200 OK\r\n\r\n';
const respondsWith =
  (status: number) =>
  (socket: Socket): void => {
    socket.write(OPEN);
    socket.once('data', () => socket.end(`HTTP/1.1 ${status} Blocked\r\ncontent-length: 2\r\n\r\nno`));
  };
const PROXIES = {
  works(socket: Socket): void {
    socket.write(OPEN);
    socket.pipe(connect(port, '127.0.0.1').on('error', () => undefined)).pipe(socket);
  },
  refuses: (socket: Socket): void => void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'),
  closes: (socket: Socket): void => void socket.destroy(),
  hangs: (): void => undefined,
  'refuses in the issuer’s place': respondsWith(403),
  'finds nothing in the issuer’s place': respondsWith(404),
  'shows a page of its own': respondsWith(200),
};

/** @returns the connections that asked it for a tunnel */
async function useProxy(behaviour: keyof typeof PROXIES): Promise<Socket[]> {
  const sockets: Socket[] = [];
  const proxy = createServer().on('connect', (_request, socket: Socket) => {
    sockets.push(socket.on('error', () => undefined));
    PROXIES[behaviour](socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  vi.stubEnv('HTTP_PROXY', `127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  return sockets;
}

const keys = async (): Promise<string> => (await fetchKeySet({ issuer: issuer.url, audience: 'shop' })).json;

it('fetches the metadata and the keys through the proxy', async () => {
  const tunnels = await useProxy('works');
  isReachable = false;
  expect(await keys()).toContain('"kid":"first"');
  expect([tunnels.length, issuer.fetches]).toEqual([2, 1]);
});

it.each(['refuses', 'closes', 'hangs'] as const)(
  'goes on directly after a proxy that %s',
  async (behaviour) => {
    const tunnels = await useProxy(behaviour);
    issuer.metadataPath = '/.well-known/oauth-authorization-server';
    expect(await keys()).toContain('"kid":"first"');
    expect(tunnels).toHaveLength(1);
    await expect.poll(() => tunnels[0]?.resume().readableEnded === true || tunnels[0]?.destroyed).toBe(true);
  },
);

it.each([
  'refuses in the issuer’s place',
  'finds nothing in the issuer’s place',
  'shows a page of its own',
] as const)('goes on directly after a proxy that %s', async (behaviour) => {
  await useProxy(behaviour);
  expect(await keys()).toContain('"kid":"first"');
});

it('looks further through the proxy after the issuer’s own 403, while direct connections hang', async () => {
  await useProxy('works');
  vi.mocked(dns.lookup).mockImplementation(() => undefined);
  issuer.metadataPath = '/.well-known/oauth-authorization-server';
  issuer.elsewhere = { status: 403, body: '' };
  expect(await keys()).toContain('"kid":"first"');
});

it('reports the response of an issuer that only the proxy reaches', async () => {
  await useProxy('works');
  isReachable = false;
  issuer.isDown = true;
  await expect(keys()).rejects.toThrow(/^the request for its OpenID configuration returned 503$/);
});

it('goes directly if the variable is no URL', async () => {
  vi.stubEnv('HTTP_PROXY', 'ftp://');
  expect(await keys()).toContain('"kid":"first"');
});

it.each([
  ['login.test', '.test'],
  ['127.0.0.1', ''],
])('asks no proxy for %s with NO_PROXY=%s', async (host, exempt) => {
  const tunnels = await useProxy('works');
  vi.stubEnv('NO_PROXY', exempt);
  issuer.url = `http://${host}:${port}`;
  expect(await keys()).toContain('"kid":"first"');
  expect(tunnels).toEqual([]);
});

it('tells callers that both ways have failed, but not the address of the proxy', async () => {
  await useProxy('refuses');
  isReachable = false;
  await expect(keys()).rejects.toThrow(
    /^the request for its OpenID configuration failed with ENOTFOUND, after the proxy had failed$/,
  );
});
