/**
 * From `https enable` to a verified request, with Pebble as the authority. https.long.test.ts has the
 * failures.
 */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { certify, newAuthority } from '../../src/tls/authority.ts';
import { hasPebble } from '../https/pebble.ts';
import { LOOPBACK, Site } from '../https/site.ts';
import { http, until } from './harness.ts';

const site = new Site();
const plain = (host: string, path: string, method = 'GET') =>
  http(`http://${LOOPBACK}:${site.portOf('httpUrl')}${path}`, { method, headers: { host } });

describe.runIf(hasPebble)('HTTPS', () => {
  beforeAll(() => site.open(['--replicas', '1', '--data-planes', '1']));
  afterAll(() => site.close());

  it('orders a certificate once it is enabled and the name leads here', async () => {
    await site.route('early', [{ route: 'plain.example.com', http: true }, '*.apps.example.com']);
    expect(site.gate.requests).toEqual([]);
    expect((await site.enable()).stdout).toContain('terms: data:text/plain');

    const routes = ['--set', 'routes=shop.example.com', '--set', 'hsts=180d'];
    const { stdout } = await site.cluster.run('deploy', 'examples/hello.ts', ...routes);
    expect(stdout).toContain(`https://shop.example.com:${site.portOf('httpsUrl')}\n`);
    expect((await site.untilState('shop.example.com', 'waiting-for-dns')).reason).toContain(
      'shop.example.com A 127.0.0.1',
    );
    expect(site.pebble.orders).toBe(0);

    await site.pebble.point('shop.example.com', LOOPBACK);
    const { status, headers } = await site.untilServed('shop.example.com');
    expect([status, headers['strict-transport-security']]).toEqual([200, 'max-age=15552000']);
    expect(await site.rows()).toMatchObject([
      { name: '*.apps.example.com', state: 'needs-upload' },
      { name: 'shop.example.com', state: 'valid', functions: ['hello'] },
    ]);
  });

  it('serves HTTP/2, and orders nothing for an unknown name', async () => {
    const options = {
      host: LOOPBACK,
      port: site.portOf('httpsUrl'),
      ca: site.roots,
      ALPNProtocols: ['http/1.1', 'h2'],
    };
    const socket = connect({ ...options, servername: 'SHOP.example.com' });
    await once(socket, 'secureConnect');
    expect(socket.alpnProtocol).toBe('h2');
    socket.destroy();
    await expect(site.visit('unknown.example.com')).rejects.toThrow('handshake failure');
    expect(site.pebble.orders).toBe(1);
  });

  it('redirects plain HTTP, except on a route that stays there', async () => {
    const { status, headers } = await plain('shop.example.com', '/cart?item=1', 'POST');
    expect([status, headers['location']]).toEqual([
      308,
      `https://shop.example.com:${site.portOf('httpsUrl')}/cart?item=1`,
    ]);
    expect((await plain('plain.example.com', '/')).body).toBe('hello');
  });

  it('renews on request without a gap', async () => {
    const { serial } = await site.visit('shop.example.com');
    const { stdout } = await site.cluster.run('cert', 'renew', 'shop.example.com');
    expect(stdout).toMatch(/^callers of shop\.example\.com get the ordered certificate /m);
    const serials = new Set([serial]);
    const failures: unknown[] = [];
    const visit = (): Promise<unknown> =>
      site.visit('shop.example.com').then(
        (one) => serials.add(one.serial),
        (error: unknown) => failures.push(error),
      );
    await until('a new certificate', () => visit().then(() => serials.size > 1), 40_000);
    expect(failures).toEqual([]);
  });

  it('serves an uploaded wildcard until it is deleted', async () => {
    const authority = await newAuthority('company');
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    const holder = { id: 'apps', role: 'data-plane', hosts: ['*.apps.example.com'] } as const;
    const spki = publicKey.export({ type: 'spki', format: 'pem' });
    const cert = await certify(authority, holder, spki, { fromMs: Date.now(), lifetimeMs: 86_400_000 });
    const file = join(site.cluster.dir, 'combined.pem');
    writeFileSync(file, `${privateKey.export({ type: 'pkcs1', format: 'pem' })}${authority.cert}${cert}`);

    const { stdout } = await site.cluster.run('cert', 'set', '--cert', file);
    expect(stdout).toMatch(
      /^callers of \*\.apps\.example\.com get the uploaded certificate \w+ from company/m,
    );
    expect((await site.visit('a.apps.example.com', 0, [authority.cert])).body).toBe('hello');
    expect((await site.cluster.run('cert', 'delete', '*.apps.example.com')).stdout).toContain(
      'callers of *.apps.example.com get no certificate',
    );
    await expect(site.visit('a.apps.example.com', 0, [authority.cert])).rejects.toThrow('handshake failure');
  });
});
