/** The reasons that users see when the authority cannot be used. */
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { calculateJwkThumbprint } from 'jose';
import { expect, it, onTestFinished } from 'vitest';
import { acme } from '../../../src/adapters/acme/acme.ts';
import { issue, newAuthority } from '../../../src/tls/authority.ts';

it('a failed request has its cause, and is not repeated', async () => {
  const authority = await newAuthority('directory');
  const tls = await issue(authority, { id: 'directory', role: 'replica', hosts: ['127.0.0.1'] });
  let requests = 0;
  const server = createServer(tls, (_request, response) => {
    requests++;
    response.writeHead(429, { 'retry-after': '7', connection: 'close' }).end();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const directory = `https://127.0.0.1:${(server.address() as AddressInfo).port}/dir`;
  const register = (ca: string): Promise<unknown> =>
    acme.open({ directory, ca, email: '', url: '', key: acme.newKey(), binding: undefined }).register();

  await expect(register('')).rejects.toThrow('unable to verify the first certificate');
  await expect(register(authority.cert)).rejects.toMatchObject({
    failure: { kind: 'rate-limit', retryAfterMs: 7_000 },
  });
  expect(requests).toBe(1);
  await once(server.close(), 'close');
  await expect(register(authority.cert)).rejects.toThrow('ECONNREFUSED');
});

it('the thumbprint of a key is that of RFC 7638, as stored accounts have it', async () => {
  const key = acme.newKey();
  expect(acme.thumbprintOf(key)).toBe(await calculateJwkThumbprint(createPublicKey(key)));
});
