/**
 * A stream trigger whose consumer vanishes, on a real cluster. Calls are purged first, so that their ids
 * cannot hide a second delivery.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection } from 'nats';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PASSWORD, queueServers, type QueueServers } from '../integration/queue-servers.ts';
import { TestCluster, until } from './harness.ts';
import { startWitness, type Witness } from './triggered.ts';

const WAIT_MS = 60_000;
const USER = 'queue-replica-r1';
const cluster = new TestCluster();
let witness: Witness;
let source: QueueServers;
let connection: NatsConnection;
let manager: JetStreamManager;

beforeAll(async () => {
  witness = await startWitness(cluster.dir);
  source = await queueServers(3);
  connection = await connect({ servers: [...source.urls], user: USER, pass: PASSWORD });
  manager = await until(
    'JetStream',
    () => jetstreamManager(connection, { timeout: 2_000 }).catch(() => undefined),
    WAIT_MS,
  );
  const url = source.urls[0]?.replace('//', `//${USER}:${PASSWORD}@`);
  await cluster.up(
    '--replicas',
    '1',
    '--workers',
    '1',
    '--data-planes',
    '1',
    '--isolation',
    'none',
    '--source',
    `shop=${url}`,
  );
}, 180_000);
afterAll(async () => {
  await cluster.close();
  await connection.close();
  await source.close();
  witness.close();
});

const create = (name: string) =>
  until(
    'the stream',
    () => manager.streams.add({ name, subjects: [name], num_replicas: 3 }).catch(() => undefined),
    WAIT_MS,
  );
const deploy = (name: string, keys: object = {}) =>
  cluster.json('deploy', ...witness.flags(name, [{ source: 'shop', stream: name, ...keys }]));

async function publish(name: string, ...bodies: string[]): Promise<void> {
  for (const body of bodies) await manager.jetstream().publish(name, body);
}

/** The sorted bodies, once there are that many. */
async function calls(name: string, count: number): Promise<string[]> {
  await until(`${count} calls`, () => witness.callsOf(name).length >= count, WAIT_MS);
  return witness
    .callsOf(name)
    .map(({ body }) => body)
    .toSorted();
}

async function deleteConsumer(name: string): Promise<void> {
  for await (const consumer of manager.consumers.list(name))
    await manager.consumers.delete(name, consumer.name);
}

async function withoutLeader(work: () => Promise<void>): Promise<void> {
  await cluster.run('stop', 'r1');
  await work();
  await cluster.start('r1');
}

async function loseQueue(): Promise<void> {
  await cluster.run('stop', 'n1');
  rmSync(join(cluster.dir, 'n1', 'data'), { recursive: true });
  await cluster.start('n1');
}

it.each([
  ['first', ['a', 'b', 'c', 'd']],
  ['new', ['b', 'c', 'd']],
])('continues after its last message, with start: %s', { timeout: 180_000 }, async (start, bodies) => {
  await create(start);
  await publish(start, 'a');
  await deploy(start, { start });
  await publish(start, 'b');
  await calls(start, bodies.length - 2);
  await cluster.json('calls', 'purge', start, '--ended');
  await withoutLeader(async () => {
    await deleteConsumer(start);
    await publish(start, 'c', 'd');
  });
  expect(await calls(start, bodies.length)).toEqual(bodies);
  expect((await cluster.run('events', '--kind', 'trigger-resumed')).stdout).toContain(
    'continues with message 3',
  );
});

it(
  'skips nothing if it had no message yet, or its stream was created again',
  { timeout: 180_000 },
  async () => {
    await create('quiet');
    await publish('quiet', 'before');
    await deploy('quiet', { start: 'new' });
    await withoutLeader(async () => {
      await deleteConsumer('quiet');
      await publish('quiet', 'a');
    });
    expect(await calls('quiet', 1)).toEqual(['a']);
    await withoutLeader(async () => {
      await manager.streams.delete('quiet');
      await create('quiet');
      await publish('quiet', 'b', 'c', 'd');
    });
    expect(await calls('quiet', 4)).toEqual(['a', 'b', 'c', 'd']);
  },
);

it('begins at its start if its stream appears under a later leader', { timeout: 180_000 }, async () => {
  await deploy('late');
  await withoutLeader(() => create('late').then(() => publish('late', 'a')));
  expect(await calls('late', 1)).toEqual(['a']);
});

it(
  'waits if the queue was lost too, and continues by the command in the status',
  { timeout: 180_000 },
  async () => {
    await create('lost');
    await deploy('lost');
    await publish('lost', 'a');
    expect(await calls('lost', 1)).toEqual(['a']);
    const from = (position: string) => cluster.run('trigger', 'lost', '--index', '0', '--from', position);
    expect((await from('first')).stderr).toContain('has not lost its position');
    await withoutLeader(async () => {
      await loseQueue();
      await deleteConsumer('lost');
      await publish('lost', 'b');
    });
    const command = 'run baton trigger lost --index 0 --from first';
    await until('the command', async () => (await cluster.run('status')).stdout.includes(command), WAIT_MS);
    expect((await from('99')).stderr).toContain('the stream ends at 2');
    expect(await calls('lost', 1)).toEqual(['a']);
    expect((await from('2')).code).toBe(0);
    expect(await calls('lost', 2)).toEqual(['a', 'b']);
    expect((await cluster.run('status')).stdout).not.toContain('a trigger of');
  },
);

it(
  'waits without a cursor also for a stream that appears later, which may come from a backup',
  { timeout: 180_000 },
  async () => {
    await deploy('unborn');
    await withoutLeader(loseQueue);
    const problem = 'the source has no stream unborn';
    await until('the problem', async () => (await cluster.run('status')).stdout.includes(problem), WAIT_MS);
    await create('unborn');
    await publish('unborn', 'a');
    const command = 'run baton trigger unborn --index 0 --from first';
    await until('the command', async () => (await cluster.run('status')).stdout.includes(command), WAIT_MS);
    await cluster.json('trigger', 'unborn', '--index', '0', '--from', 'first');
    expect(await calls('unborn', 1)).toEqual(['a']);
  },
);
