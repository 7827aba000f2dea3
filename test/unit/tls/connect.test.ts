/** Connections to a name with several addresses, of which some are dead. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type AddressInfo, type LookupFunction } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createServer } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { HostNames } from '../../../src/os/host-names.ts';
import { connectTo } from '../../../src/tls/connect.ts';
import { SERVER_OPTIONS } from '../../../src/tls/identity.ts';
import { holder, testAuthority } from '../../fixtures/certificates.ts';

const directory = mkdtempSync(join(tmpdir(), 'baton-connect-'));
afterAll(() => rmSync(directory, { recursive: true }));
const host = 'h1.example';
const identity = await (await testAuthority(directory)).identity(holder('r1', 'replica', [host]));

const resolvingTo = (...addresses: string[]): LookupFunction =>
  new HostNames(() => Promise.resolve(addresses.map((address) => ({ address, family: 4 })))).lookup;

/** It responds with the address at which it was reached. */
async function serveAt(address: string, port = 0) {
  const server = identity.serve(createServer(SERVER_OPTIONS, (socket) => socket.end(address)));
  await once(server.listen(port, address), 'listening');
  onTestFinished(() => void server.close());
  return { server, port: (server.address() as AddressInfo).port };
}

/** Linux drops the packets for a listener whose backlog is full, as a firewall would. */
async function beSilentAt(address: string, port: number): Promise<void> {
  const program = `require('net').createServer().listen({ host: '${address}', port: ${port}, backlog: 1 }, () => {
    require('fs').writeSync(1, '!');
    require('fs').readSync(0, Buffer.alloc(1));
  })`;
  const child = spawn(process.execPath, ['-e', program]);
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  for (const socket of [connect(port, address), connect(port, address)]) {
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
  }
}

const ask = (port: number, lookup: LookupFunction): Promise<string> =>
  text(identity.secure(connectTo({ host, port, lookup }), host));

// macOS has only one loopback address.
describe.runIf(process.platform === 'linux')('TLS to a name with several addresses', () => {
  it('passes over those that refuse', async () => {
    const { port } = await serveAt('127.0.0.4');
    expect(await ask(port, resolvingTo('127.0.0.2', '127.0.0.3', '127.0.0.4'))).toBe('127.0.0.4');
  });

  it('passes over one that is silent', async () => {
    const { port } = await serveAt('127.0.0.3');
    await beSilentAt('127.0.0.2', port);
    expect(await ask(port, resolvingTo('127.0.0.2', '127.0.0.3'))).toBe('127.0.0.3');
  });

  it('reports a refusal, although another address is silent', async () => {
    const { port } = await serveAt('127.0.0.4');
    await beSilentAt('127.0.0.2', port);
    await expect(ask(port, resolvingTo('127.0.0.2', '127.0.0.3'))).rejects.toMatchObject({
      code: 'ECONNREFUSED',
    });
  });

  it('chooses again after the chosen address has failed', async () => {
    const { server, port } = await serveAt('127.0.0.2');
    const lookup = resolvingTo('127.0.0.2', '127.0.0.3');
    expect(await ask(port, lookup)).toBe('127.0.0.2');
    server.close();
    await serveAt('127.0.0.3', port);
    await ask(port, lookup).catch(() => undefined);
    expect(await ask(port, lookup)).toBe('127.0.0.3');
  });
});

it('TLS does not begin on a socket whose handle Node may still replace', async () => {
  const { port } = await serveAt('127.0.0.1');
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  expect(() => identity.secure(socket, host)).toThrow('connectTo');
});
