/**
 * A real NATS server starts alone, gains a second one, is reloaded under load, and is left. The cases build
 * on each other.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { LinkOptions } from '../../src/adapters/nats/link.ts';
import { Identity } from '../../src/tls/identity.ts';
import { until } from '../e2e/harness.ts';
import { holder } from '../fixtures/certificates.ts';
import { quiet } from '../unit/system/quiet-logger.ts';
import { BusLoad, ElasticServers, keyOf, PATIENCE_MS, QueueLoad } from './elastic-servers.ts';

let nats: ElasticServers;
let queue: QueueLoad;
let bus: BusLoad | undefined;

beforeAll(async () => {
  nats = await ElasticServers.create();
  await nats.start(1);
  queue = new QueueLoad(nats.store());
});

afterAll(async () => {
  await Promise.all([queue.stop(), bus?.stop()]);
  await nats.close();
});

function client(options: LinkOptions) {
  const warnings: string[] = [];
  const warn = (fields: { error?: unknown }, line: string) =>
    void warnings.push(`${line}: ${String(fields.error)}`);
  return { warnings, ...nats.link(options, { ...quiet, warn }) };
}

it('a server without workers, data planes or peers has a queue', { timeout: PATIENCE_MS }, async () => {
  await queue.proceeds();
  expect(await nats.holders()).toEqual(['n1']);
});

it(
  'a server whose key is pinned only as a client’s is refused, joins later, and gets a copy',
  { timeout: PATIENCE_MS },
  async () => {
    await nats.configure(2);
    const second = nats.server(2);
    nats.servers.delete(2);
    nats.clientKeys.add(keyOf(second.tls));
    await nats.reload(1);
    nats.clientKeys.delete(keyOf(second.tls));
    nats.servers.set(2, second);
    await nats.start(2);
    await until('a refusal', () => nats.server(1).log.includes('certificate not pinned'));
    await nats.reload(1);
    await nats.settle([1, 2]);
    nats.server(2).isJoining = false;
    nats.list([1, 2]);
    expect(await nats.holders()).toEqual(['n1', 'n2']);
    bus = await BusLoad.between(nats, 1, 2);
    await bus.proceeds();
  },
);

it('a reload admits a user and a key, and another one closes their connections', async () => {
  const files = await nats.authority.files(holder('w1', 'worker'));
  const only = { servers: [nats.url(1)], onServers: undefined };
  const newKey = client({ ...nats.login('replica-r1'), ...only, identity: new Identity(files) });
  const newUser = client({ ...nats.login('worker-w1'), ...only });
  const attempts = () => nats.server(1).log.split('authentication error').length - 1;
  const lines = () => [
    newUser.warnings.filter((line) => line.includes('refuses the user worker-w1 or its password')).length,
    newKey.warnings.filter((line) => line.includes('may be revoked, or missing from pinned_certs')).length,
  ];
  await until('both log the reason', () => !lines().includes(0));
  const logged = attempts();
  await until('another refusal', () => attempts() > logged);
  expect(lines()).toEqual([1, 1]);

  nats.users.workers.push('w1');
  nats.clientKeys.add(keyOf(files));
  await nats.reload();
  await until('both connect', () => newKey.link.connection && newUser.link.connection);

  nats.users.workers.pop();
  nats.clientKeys.delete(keyOf(files));
  await nats.reload();
  await until('both are cut off', () => !newKey.link.connection && !newUser.link.connection);
  await Promise.all([newKey.link.close(), newUser.link.close()]);
});

it('an open connection may reply to a replica that a reload has added', async () => {
  nats.users.dataPlanes.push('dp1');
  await nats.reload();
  const plane = client(nats.login('data-plane-dp1'));
  await until('the data plane', () => plane.link.connection);
  nats.users.replicas.push('r2');
  await nats.reload();
  const replica = client(nats.login('replica-r2'));
  let received = 0;
  replica.link.subscribe('_INBOX_replica-r2.>', () => received++);
  await until('a reply', () => {
    plane.link.connection?.publish('_INBOX_replica-r2.from.dp1.x');
    return received > 0;
  });
  expect(plane.visited).toEqual(['n1']);
});

it('these reloads have cost no message and no connection', async () => {
  await bus?.proceeds();
  await bus?.stop();
  expect([bus?.errors, bus?.visited]).toEqual([[], [['n1'], ['n2']]]);
});

it(
  'clients leave a server that is no longer listed, and so does the queue',
  { timeout: PATIENCE_MS },
  async () => {
    const { visited } = client(nats.login('replica-r1'));
    await until('a connection', () => visited.length > 0);
    await nats.remove(1, undefined, () => until('the move', () => visited.at(-1) === 'n2'));
    await queue.proceeds();
    expect(visited).not.toContain('none');
    expect(await nats.holders()).toEqual(['n2']);
    expect(await queue.lost()).toEqual([]);
  },
);
