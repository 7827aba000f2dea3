/** One replica has an expired certificate: clients use the others, and replicas name it in their logs. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type Server } from 'node:tls';
import { Server as Grpc, type sendUnaryData } from '@grpc/grpc-js';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import { toGrpc } from '../../../src/api/errors.ts';
import { Forwarder } from '../../../src/api/server/forward.ts';
import { tlsInFrontOf } from '../../../src/api/grpc-tls.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { replicaId } from '../../../src/lib/ids.ts';
import { BatonService } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { EXPIRED_ON, holder, LONG_AGO_MS, testAuthority } from '../../fixtures/certificates.ts';
import { quiet } from '../system/quiet-logger.ts';

const directory = mkdtempSync(join(tmpdir(), 'baton-api-tls-'));
afterAll(() => rmSync(directory, { recursive: true }));
const authority = await testAuthority(directory);
const R1 = holder('r1', 'replica');

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function expired(): Promise<string> {
  const { cert, key } = await authority.files(holder('r2', 'replica'), LONG_AGO_MS);
  return addressOf(createServer({ cert: readFileSync(cert), key: readFileSync(key), ALPNProtocols: ['h2'] }));
}

async function leadingAfter(refusals: number): Promise<string> {
  let calls = 0;
  const listTokens = (_call: unknown, done: sendUnaryData<unknown>): void =>
    ++calls > refusals ? done(null, { rows: [] }) : done(toGrpc(new BatonError('not-leader', 'not yet')));
  const grpc = new Grpc();
  grpc.addService({ listTokens: BatonService.listTokens }, { listTokens });
  onTestFinished(() => grpc.forceShutdown());
  return addressOf(tlsInFrontOf(grpc, undefined, await authority.identity(R1)));
}

async function callAt(...servers: string[]): Promise<unknown> {
  const identity = await authority.identity(R1);
  const client = new ApiClient({ servers, token: undefined, identity, timeoutMs: 20_000 });
  return client.call('listTokens', {}).finally(() => client.close());
}

it('a client waits for an election among the other replicas', async () => {
  expect(await callAt(await expired(), await leadingAfter(1))).toMatchObject({ rows: [] });
});

it('a client that has no other replica names the date', async () => {
  await expect(callAt(await expired())).rejects.toThrow(EXPIRED_ON);
});

it('a replica that forwards logs the date, and looks again only after 10 s', async () => {
  const lines: string[] = [];
  const identity = await authority.identity(R1, { ...quiet, warn: (_fields, line) => void lines.push(line) });
  const handshakes = vi.spyOn(identity, 'secure');
  const forwarder = new Forwarder({ api: undefined, replica: 'replica' }, identity);
  onTestFinished(() => forwarder.close());
  const member = { id: replicaId('r2'), grpc: await expired(), http: '' };
  const fails = (): Promise<void> =>
    expect(forwarder.forward(member, 'getReplica', {}, 5_000)).rejects.toMatchObject({
      code: 'disconnected',
    });
  await fails();
  await fails();
  await expect.poll(() => lines).toEqual([expect.stringContaining(EXPIRED_ON)]);
  expect(handshakes).toHaveBeenCalledTimes(1);

  const later = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 10_000);
  await fails().finally(() => later.mockRestore());
  expect(handshakes).toHaveBeenCalledTimes(2);
});
