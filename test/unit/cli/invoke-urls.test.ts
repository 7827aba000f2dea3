import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { rootCertificates } from 'node:tls';
import { Agent, buildConnector, request } from 'undici';
import { expect, it, onTestFinished, vi } from 'vitest';
import { defaultAuthorities } from '../../../src/cli/commands/functions/invoke.ts';
import {
  firstAnswer,
  listedUrls,
  notingFailures,
  withLoginHost,
} from '../../../src/cli/connection/invoke-urls.ts';

const SHARED = 'https://fn.example';
const PLANES = [
  { id: 'dp1', url: SHARED, internalUrl: 'https://a:8080' },
  { id: 'dp2', url: SHARED, internalUrl: 'https://b:8080' },
  { id: 'dp3', url: 'https://c:8080' },
];

it('tries each advertised URL once, and then the internal ones', () => {
  expect(listedUrls(PLANES, undefined, false)).toEqual([
    SHARED,
    'https://c:8080',
    'https://a:8080',
    'https://b:8080',
  ]);
});

it('tries the internal URL first on a host of the cluster', () => {
  expect(listedUrls(PLANES.slice(0, 1), undefined, true)).toEqual(['https://a:8080', SHARED]);
});

it('calls one data plane only at a URL that no other has', () => {
  expect(listedUrls(PLANES, 'dp2', false)).toEqual(['https://b:8080']);
});

it('tries the host of the login before addresses that nobody has advertised, if the cluster does not know it', () => {
  const urls = listedUrls(PLANES, undefined, false);
  expect(withLoginHost(urls, PLANES, '192.0.2.1')).toEqual({
    urls: [SHARED, 'https://192.0.2.1:8080', ...urls.slice(1)],
    guessedHost: '192.0.2.1',
  });
  for (const host of ['a', 'localhost']) expect(withLoginHost(urls, PLANES, host)).toEqual({ urls });
});

const dispatcher = new Agent({ connect: notingFailures(buildConnector({})) });
const ask = async (base: string): Promise<string> => (await request(base, { dispatcher })).body.text();

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('moves on only while no data plane can have seen the request', async () => {
  const good = `http://${await addressOf(createHttpServer((_, response) => response.end('served')))}`;
  const closing = await addressOf(createServer((socket) => socket.once('data', () => socket.destroy())));
  const gone = createServer();
  const refused = `http://${await addressOf(gone)}`;
  gone.close();
  expect(await firstAnswer([refused, `https://${closing}`, good], ask)).toBe('served');
  await expect(firstAnswer([`http://${closing}`, good], ask)).rejects.toThrow(
    `data plane at http://${closing}`,
  );
});

it('names the flag and the variable if no URL connects', async () => {
  const error = Object.assign(new Error('getaddrinfo EAI_AGAIN dp1'), { code: 'EAI_AGAIN' });
  const unresolved = new Agent({ connect: notingFailures((_, done) => done(error, null)) });
  const bases = ['https://dp1:8080', 'https://dp2:8080'];
  await expect(firstAnswer(bases, (base) => request(base, { dispatcher: unresolved }))).rejects.toMatchObject(
    {
      message: 'no response from the data plane at https://dp1:8080',
      hint: expect.stringContaining('--url URL or set BATON_INVOKE_URL') as string,
    },
  );
});

it('trusts the public authorities, and those of NODE_EXTRA_CA_CERTS', () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const file = import.meta.filename;
  vi.stubEnv('NODE_EXTRA_CA_CERTS', file);
  expect(defaultAuthorities()).toEqual([...rootCertificates, readFileSync(file, 'utf8')]);
  vi.stubEnv('NODE_EXTRA_CA_CERTS', `${file}.missing`);
  expect(defaultAuthorities()).toEqual(rootCertificates);
});
