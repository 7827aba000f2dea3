import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Transport } from '../../../src/adapters/acme/transport.ts';
import { certify, newAuthority } from '../../../src/tls/authority.ts';

const { publicKey, privateKey: key } = generateKeyPairSync('ec', {
  namedCurve: 'P-256',
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});

async function ask(server: Server, ca = ''): Promise<unknown> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    server.close();
  });
  const directory = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const transport = new Transport({ directory, key, ca, email: '', url: '', binding: undefined });
  return (await transport.get(directory)).data;
}

it('waits two minutes for the response of an authority', async () => {
  const authority = await newAuthority('slow');
  const holder = { id: 'ca', role: 'data-plane', hosts: ['127.0.0.1'] } as const;
  const cert = await certify(authority, holder, publicKey, { fromMs: Date.now(), lifetimeMs: 3_600_000 });
  const server = createHttpsServer({ key, cert });
  const asked = ask(server, authority.cert);
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse];
  await vi.advanceTimersByTimeAsync(120_000);
  response.end('late');
  expect(await asked).toBe('late');
});

it('reports a missing handshake after 15 s', async () => {
  const server = createServer((socket) => socket.once('data', () => vi.advanceTimersByTime(15_000)));
  await expect(ask(server)).rejects.toThrow('no connection in 15 s');
});
