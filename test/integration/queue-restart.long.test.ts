/**
 * A queue that has served a million calls, across a kill of its server. It prints the time until the server
 * accepts a write.
 */
import { expect, it, onTestFinished } from 'vitest';
import { until } from '../e2e/harness.ts';
import { queueServers, storeOn } from './queue-servers.ts';

const DELETED = 1_000_000;
/** One record of each batch stays, as a dead letter does, so that NATS cannot drop whole files. */
const BATCH = 1_000;
/** About this many records and their removals fill one of NATS's files of 8 MiB. */
const RECORDS_PER_FILE = 20_000;
const WAIT_MS = 120_000;
const BODY = new Uint8Array(200);

it('keeps its records between a million deleted ones', { timeout: 1_200_000 }, async () => {
  // Two million synced writes would take too long.
  let isFilling = true;
  const servers = await queueServers(1, (conf) =>
    isFilling ? conf.replace('sync_interval: always', 'sync_interval: 2m') : conf,
  );
  const store = storeOn(servers.urls, { maxBytes: 2 ** 32 });
  onTestFinished(() => store.close().then(() => servers.close()));
  const write = async (key: string): Promise<number> => {
    const result = await store.write({ key, meta: '', body: BODY, expectedSeq: 0 });
    if (result.kind !== 'written') throw new Error(`${key}: ${result.kind}`);
    return result.seq;
  };
  await store.info();
  const kept: string[] = [];
  for (let first = 0; first < DELETED; first += BATCH) {
    const key = `call.1.kept-${first}.dead`;
    kept.push(key);
    await write(key);
    await Promise.all(
      Array.from({ length: BATCH }, async (_, at) => store.remove(await write(`call.1.${first + at}.open`))),
    );
  }

  await servers.kill(0);
  isFilling = false;
  const startMs = performance.now();
  await servers.start(0);
  let tries = 0;
  await until('a write', () => write(`probe.${tries++}.write`).catch(() => undefined), WAIT_MS);
  const writeMs = Math.round(performance.now() - startMs);
  const keys: string[] = [];
  await new Promise<void>((onCaughtUp, onError) => {
    const following = store.follow('call.>', 0, {
      onRecord: ({ key }) => void keys.push(key),
      onCaughtUp: () => onCaughtUp(following.stop()),
      onError,
    });
  });
  const returned = keys.length - kept.length;
  console.log({ writeMs, scanMs: Math.round(performance.now() - startMs), returned });
  expect(keys.filter((key) => key.endsWith('.dead'))).toEqual(kept);
  // nats-server 2.15.2 does not record the removal that empties a file (`removeMsgFromBlock` in filestore.go)
  // until it compacts that file.
  expect(returned).toBeLessThanOrEqual(DELETED / RECORDS_PER_FILE);
});
