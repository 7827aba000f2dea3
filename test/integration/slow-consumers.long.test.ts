/**
 * NATS disconnects a client for which more than `max_pending` waits. Large records and messages must stay
 * below that.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from 'nats';
import { expect, it, onTestFinished } from 'vitest';
import { NatsSources } from '../../src/adapters/jetstream/sources.ts';
import { limits } from '../../src/lib/limits.ts';
import { until } from '../e2e/harness.ts';
import { PASSWORD, queueServers, storeOn } from './queue-servers.ts';

const USER = 'queue-replica-r1';
const OVER_LIMIT = /Slow Consumer Detected: MaxPending/;

async function server(): Promise<{ readonly urls: readonly string[]; log(): string }> {
  const directory = mkdtempSync(join(tmpdir(), 'baton-slow-'));
  const file = join(directory, 'nats.log');
  const servers = await queueServers(1, (conf) => `${conf}\nlog_file: "${file}"\n`);
  onTestFinished(() => servers.close().then(() => rmSync(directory, { recursive: true })));
  return { urls: servers.urls, log: () => readFileSync(file, 'utf8') };
}

/** Like a process that is busy: it reads from no socket meanwhile. */
const stall = (): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500);

it('reads many of the largest records at once', async () => {
  const nats = await server();
  const store = storeOn(nats.urls);
  onTestFinished(() => store.close());
  await store.info();
  await store.write({
    key: 'read.a',
    meta: '',
    expectedSeq: 0,
    body: new Uint8Array(limits.callRecordBytes),
  });
  const reads = Array.from({ length: 32 }, () => store.read('read.a'));
  await Promise.race(reads).then(stall, stall);
  // On a busy machine some time out.
  await Promise.allSettled(reads);
  expect(nats.log()).toContain('Server is ready');
  expect(nats.log()).not.toMatch(OVER_LIMIT);
});

it('pulls large messages from a source, and then small ones', { timeout: 120_000 }, async () => {
  const nats = await server();
  const connection = await connect({ servers: [...nats.urls], user: USER, pass: PASSWORD });
  onTestFinished(() => connection.close());
  const manager = await jetstreamManager(connection);
  await manager.streams.add({ name: 'FILES', subjects: ['files'] });
  const sizes = Array.from({ length: 400 }, (_, at) => (at < 48 ? 2 * limits.callBodyBytes : 10));
  for (const size of sizes) await manager.jetstream().publish('files', new Uint8Array(size));
  const login = { servers: nats.urls, user: USER, password: PASSWORD };
  const sources = new NatsSources({ files: login }, { prefix: 'test', isTemporary: true });
  const seen = new Set<number>();
  const consumer = {
    source: 'files',
    stream: 'FILES',
    name: 'all',
    subject: undefined,
  } as const;
  const consuming = await sources.consume(consumer, {
    startIn: () => Promise.resolve('first'),
    onConsumer: () => Promise.resolve(),
    onMessage(message) {
      if (seen.size === 0) stall();
      seen.add(message.seq);
      message.ack();
    },
  });
  onTestFinished(() => consuming.stop());
  await until('all messages', () => seen.size === sizes.length || OVER_LIMIT.test(nats.log()), 60_000);
  expect(nats.log()).not.toMatch(OVER_LIMIT);
});
