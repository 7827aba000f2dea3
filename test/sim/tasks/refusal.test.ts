import { expect, it } from 'vitest';
import type { RequestOf, UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain } from '../../../src/lib/errors.ts';
import { ARTIFACT } from '../clients.ts';
import { drawOptions } from '../options.ts';
import { World } from '../world.ts';
import { TaskWitness } from './witness.ts';

it('a delayed attempt does not start a run whose client was told that nothing has run', async () => {
  const world = new World({ ...drawOptions(1), replicas: 1, workers: 1, dataPlanes: 0 });
  const witness = new TaskWitness(world);
  const answerTo = async <M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<string> => {
    const answer = world.leader()?.service?.call(method, request, false);
    const told = answer?.then(() => 'done', explain);
    await world.scheduler.runUntil(world.nowMs + 4_000);
    return told ?? 'no leader';
  };
  await world.bootstrap();
  for (const replica of world.replicas) {
    replica.disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
    world.startReplica(replica);
  }
  await world.scheduler.runUntil(5_000, () => world.leader() !== undefined);
  const document = writtenToWire({ name: 'shop', artifact: ARTIFACT, entry: 'index.mjs' });
  await answerTo('putFunction', { function: document, trial: false, requestId: '0-put' });
  const run = { name: 'shop', command: ['cat', '1'], attach: false, requestId: '0-first' };
  expect(await answerTo('startRun', run)).toContain('cannot start');

  for (const worker of world.workers) world.startWorker(worker);
  await world.scheduler.runUntil(world.nowMs + 2_000);
  expect(await answerTo('startRun', run)).toContain('already rejected');
  expect(await answerTo('startRun', { ...run, command: ['cat', '2'], requestId: '0-second' })).toBe('done');
  expect([...witness.begun.keys()]).toEqual(['cat 2']);
});
