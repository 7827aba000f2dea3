/** The consumers of stream triggers on a real NATS server. */
import { jetstreamManager, type JetStreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, type NatsConnection } from 'nats';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { NatsSources } from '../../src/adapters/jetstream/sources.ts';
import type { SourceStream, StreamStart } from '../../src/core/triggers/position.ts';
import { limits } from '../../src/lib/limits.ts';
import type { SourceMessage } from '../../src/ports/message-sources.ts';
import { PASSWORD, queueServers, type QueueServers } from './queue-servers.ts';

const USER = 'queue-replica-r1';
const RESTRICTED = `{ user: restricted, password: "${PASSWORD}", permissions: { publish: { deny: "$JS.API.STREAM.>" } } }`;
let servers: QueueServers;
let connection: NatsConnection;
let manager: JetStreamManager;

beforeAll(async () => {
  servers = await queueServers(1, (conf) =>
    conf
      .replace('max_file_store: 1TB', '$&\nlimits { max_request_batch: 5 }')
      .replace('sync_interval: always', 'sync_interval: 2m')
      .replace(`{ user: "${USER}"`, () => `${RESTRICTED}\n{ user: "${USER}"`),
  );
  connection = await connect({ servers: [...servers.urls], user: USER, pass: PASSWORD });
  manager = await jetstreamManager(connection);
});
afterAll(async () => {
  await connection.close();
  await servers.close();
});

async function streamOf(
  name: string,
  sizes: readonly number[],
  config: Partial<StreamConfig> = {},
): Promise<void> {
  await manager.streams.add({ ...config, name, subjects: [`${name}.*`] });
  for (const size of sizes) await manager.jetstream().publish(`${name}.a`, new Uint8Array(size));
}

async function read(
  stream: string,
  given: { subject?: string; start?: StreamStart; user?: string; acks?: boolean } = {},
) {
  const { subject, start = 'first', user = USER, acks = true } = given;
  const sources = new NatsSources(
    { shop: { servers: servers.urls, user, password: PASSWORD } },
    { prefix: 'test', isTemporary: false },
  );
  const messages: SourceMessage[] = [];
  const states: (SourceStream | undefined)[] = [];
  const consuming = await sources.consume(
    { source: 'shop', stream, name: 'job', subject },
    {
      startIn: (state) => Promise.resolve(start).finally(() => states.push(state)),
      onConsumer: () => Promise.resolve(),
      onMessage(message) {
        messages.push(message);
        if (acks) message.ack();
      },
    },
  );
  onTestFinished(() => consuming.stop());
  return { consuming, messages, states, seqs: () => messages.map(({ seq }) => seq) };
}

it('keeps to the pull limits of the server and the consumer, and gets a message that exceeds them', async () => {
  const sizes = Array.from({ length: 30 }, (_, at) => (at === 20 ? 50_000 : at < 12 ? 1 : 3_000));
  await streamOf('LIMITS', sizes);
  await manager.consumers.add('LIMITS', {
    durable_name: 'test-job',
    ack_policy: 'explicit',
    max_bytes: 10_000,
    max_expires: 2e9,
  });
  const { seqs } = await read('LIMITS');
  await expect.poll(seqs).toEqual(sizes.map((_, at) => at + 1));
});

it('names a pull limit that it cannot keep', async () => {
  await streamOf('BRIEF', []);
  await manager.consumers.add('BRIEF', {
    durable_name: 'test-job',
    ack_policy: 'explicit',
    max_expires: 1e7,
  });
  const { consuming } = await read('BRIEF');
  expect((await consuming.ended).message).toContain('Exceeded MaxRequestExpires of 10ms');
});

it('names a subject that cannot match, unless the stream has such messages or takes them from another', async () => {
  await streamOf('ORDERS', [1]);
  await expect(read('ORDERS', { subject: 'ORDER.*' })).rejects.toThrow(
    'the subject ORDER.* matches none of the stream’s subjects (ORDERS.*)',
  );
  await streamOf('FED', [], { sources: [{ name: 'ORDERS' }] });
  await streamOf('RENAMED', [1]);
  await manager.streams.update('RENAMED', { subjects: ['other'] });
  await expect.poll((await read('FED', { subject: 'ORDERS.a' })).seqs).toEqual([1]);
  await expect.poll((await read('RENAMED', { subject: 'RENAMED.a' })).seqs).toEqual([1]);
});

it('names a consumer that is ahead of its stream', async () => {
  await streamOf('BACK', [1, 1]);
  await manager.consumers.add('BACK', {
    durable_name: 'test-job',
    ack_policy: 'explicit',
    deliver_policy: 'by_start_sequence',
    opt_start_seq: 7,
  });
  await expect(read('BACK')).rejects.toThrow(
    'the stream went back to message 2, and its consumer skips all up to 6',
  );
  await manager.consumers.delete('BACK', 'test-job');
  const { consuming } = await read('BACK', { start: 3 });
  expect(await consuming.position()).toMatchObject({ seq: 2 });
});

it('reports no position beyond a message that is not acknowledged', async () => {
  await streamOf('ACKS', [1, 1, 1, 1, 1]);
  const { consuming, messages, seqs } = await read('ACKS', { start: 2, acks: false });
  await expect.poll(seqs).toEqual([2, 3, 4, 5]);
  const position = async () => (await consuming.position())?.seq;
  expect([undefined, 1]).toContain(await position());
  for (const at of [3, 2, 0]) messages[at]?.ack();
  await expect.poll(position).toBe(2);
  messages[1]?.ack();
  await expect.poll(position).toBe(5);
});

it('gives a message the timestamp that the ids of stored calls were derived from', async () => {
  await streamOf('TIMES', [1]);
  const { messages, seqs } = await read('TIMES');
  await expect.poll(seqs).toEqual([1]);
  const ordered = await manager.jetstream().consumers.get('TIMES');
  expect(messages[0]?.timestamp).toBe(String((await ordered.next())?.info.timestampNanos));
});

it('reports a missing stream as not found', async () => {
  await expect(read('MISSING')).rejects.toMatchObject({ code: 'not-found' });
});

it('reads for a user who may use consumers only', async () => {
  await streamOf('GUARDED', [1]);
  const { seqs, states } = await read('GUARDED', { user: 'restricted', subject: 'GUARDED.a' });
  await expect.poll(seqs).toEqual([1]);
  expect(states).toEqual([undefined]);
});

it.each([
  ['limits', USER, true],
  ['limits', 'restricted', false],
  ['workqueue', USER, false],
  ['interest', USER, false],
] as const)(
  'a message of a %s stream, read by %s, outlives its acknowledgement: %s',
  async (retention, user, outlives) => {
    const name = `${retention}-${user}`;
    await streamOf(name, [], { retention });
    const { messages } = await read(name, { user, acks: false });
    await manager.jetstream().publish(`${name}.a`);
    await expect.poll(() => messages[0]?.outlivesAck()).toBe(outlives);
  },
);

it.each(['workqueue', 'interest'] as const)(
  'left messages stay in a %s stream, hold up no others, and are counted until they are removed',
  async (retention) => {
    const name = `LEFT-${retention}`;
    const count = limits.sourceMessages + 10;
    await streamOf(name, [], { retention });
    const first = await read(name, { acks: false });
    for (let sent = 0; sent < count; sent++) await manager.jetstream().publish(`${name}.a`);
    for (const received of [limits.sourceMessages, count]) {
      await expect.poll(() => first.messages.length).toBe(received);
      await Promise.all(first.messages.map((message) => message.leave()));
    }
    first.consuming.stop();
    await first.consuming.ended;

    const { consuming, seqs } = await read(name);
    expect(consuming.left()).toBe(count);
    await manager.jetstream().publish(`${name}.a`);
    await manager.streams.deleteMessage(name, 1);
    const RECOUNT = { timeout: 15_000 };
    await expect.poll(() => consuming.left(), RECOUNT).toBe(count - 1);
    expect((await manager.streams.info(name)).state.messages).toBe(count - 1);
    await manager.streams.deleteMessage(name, 2);
    await expect.poll(() => consuming.left(), RECOUNT).toBe(count - 2);
    // Two counts take longer than the server waits for an acknowledgement.
    expect(seqs()).toEqual([count + 1]);
    const { config } = await manager.consumers.info(name, 'test-job');
    expect(config.max_ack_pending).toBe(limits.sourceMessages + count - 2);
  },
);

it('names the way out if another consumer has the work queue, as after a restore under another name', async () => {
  await streamOf('TAKEN', [], { retention: 'workqueue' });
  await manager.consumers.add('TAKEN', { durable_name: 'old', ack_policy: 'explicit' });
  for (const filter of [{}, { subject: 'TAKEN.a' }])
    await expect(read('TAKEN', filter)).rejects.toMatchObject({
      hint: expect.stringContaining('nats consumer rm TAKEN') as string,
    });
});
