/** The last sandbox of an idle function stays for the long default grace period, and nothing waits for it. */
import { describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { CallCluster } from './calls/cluster.ts';

/** A worker has room for two such sandboxes. */
const HALF = { resources: { memoryMiB: 32_768 } };
const KEPT_MS = 92_000;

class Idle extends CallCluster {
  constructor(workers = 1) {
    super(1, { replicas: 1, workers, dataPlanes: 1, lyingDisks: false, startMs: 10 });
  }

  async callOnce(name: string, keys: Partial<WrittenDocument> = {}): Promise<void> {
    await this.deploy(name, { initial: 0, ...keys });
    expect((await this.send(`/function/${name}`)).status).toBe(200);
  }

  async running(): Promise<string[]> {
    return (await this.api('listSandboxes', {})).rows.map((row) => row.function).sort();
  }

  untilRunning(names: string[], limitMs = 3_000): Promise<void> {
    return this.until(names.join(), async () => (await this.running()).join() === names.join(), limitMs);
  }

  async workerOf(name: string): Promise<string> {
    return (await this.api('listSandboxes', {})).rows.find((row) => row.function === name)?.worker ?? '';
  }
}

it('only a function with no shorter times of its own stays warm', async () => {
  const cluster = new Idle();
  await cluster.run(async () => {
    await cluster.callOnce('new');
    await cluster.callOnce('short', { scaleToZeroGraceMs: 30_000 });
    await cluster.callOnce('window', { stableWindowMs: 30_000 });
    await cluster.callOnce('delay', { scaleDownDelayMs: 5_000 });
    await cluster.callOnce('new--pr', { preview: { name: 'pr', expiresMs: Date.UTC(2026, 0, 2) } });
    await cluster.sleep(120_000);
    expect(await cluster.running()).toEqual(['delay', 'new']);
    expect((await cluster.api('getFunction', { name: 'new' })).spec?.scaleToZeroGraceMs).toBe(900_000);
  });
});

it.each([{ scaleDownDelayMs: 600_000 }, { stableWindowMs: 600_000 }, { scaleToZeroGraceMs: 900_000 }])(
  'a drain replaces an idle sandbox that the user keeps with %j',
  async (keys) => {
    const cluster = new Idle(2);
    await cluster.run(async () => {
      await cluster.callOnce('idle', keys);
      await cluster.sleep(KEPT_MS);
      await cluster.api('drainWorker', { worker: await cluster.workerOf('idle') });
      await cluster.until('a replacement', () => cluster.world.sandboxes.started.size === 2, 5_000);
      expect(await cluster.running()).toContain('idle');
    });
  },
);

describe('a kept sandbox', () => {
  it('gives way to a further sandbox for which no request waits', async () => {
    const cluster = new Idle();
    await cluster.run(async () => {
      await cluster.callOnce('idle', HALF);
      await cluster.callOnce('busy', { target: 2, max: 2, ...HALF });
      await cluster.sleep(KEPT_MS);
      for (let n = 0; n < 8; n++) void cluster.send('/function/busy', { plan: [{ takesMs: 9_000 }] });
      await cluster.sleep(3_000);
      expect(await cluster.running()).toEqual(['busy', 'busy']);
    });
  });

  it('gives way to a request within seconds, even if it ignores SIGTERM', async () => {
    const cluster = new Idle();
    cluster.world.sandboxes.drainMs = 60_000;
    await cluster.run(async () => {
      for (const name of ['a', 'b']) await cluster.callOnce(name, HALF);
      await cluster.sleep(KEPT_MS);
      await cluster.deploy('c', { initial: 0, ...HALF });
      expect((await cluster.send('/function/c', { patienceMs: 2_500 })).status).toBe(200);
      expect(await cluster.running()).toEqual(['b', 'c']);
    });
  });

  it('gives way to a sandbox that leaves a drained worker', async () => {
    const cluster = new Idle(2);
    await cluster.run(async () => {
      await cluster.deploy('needed', { min: 1, ...HALF });
      await cluster.untilRunning(['needed']);
      await cluster.callOnce('idle', { resources: { memoryMiB: 65_536 } });
      await cluster.sleep(KEPT_MS);
      const worker = await cluster.workerOf('needed');
      await cluster.api('drainWorker', { worker });
      await cluster.untilRunning(['needed']);
      expect(await cluster.workerOf('needed')).not.toBe(worker);
    });
  });

  it.each([false, true])('stops without a replacement in a drain (after an election: %s)', async (elects) => {
    const cluster = new Idle(2);
    await cluster.run(async () => {
      await cluster.callOnce('idle');
      await cluster.sleep(KEPT_MS);
      if (elects) cluster.world.leader()?.process?.kill();
      cluster.startAll();
      await cluster.sleep(5_000);
      await cluster.api('drainWorker', { worker: await cluster.workerOf('idle') });
      await cluster.untilRunning([]);
      await cluster.sleep(5_000);
      expect(cluster.world.sandboxes.started.size).toBe(1);
    });
  });

  it.each([
    { why: 'an election', idleMs: 3_000, timeoutMs: 60_000 },
    { why: 'a part of its timeout', idleMs: KEPT_MS, timeoutMs: 600_000 },
  ])('may finish its background work in a drain after $why', async ({ idleMs, timeoutMs }) => {
    const cluster = new Idle(2);
    cluster.world.sandboxes.drainMs = 20_000;
    await cluster.run(async () => {
      await cluster.callOnce('idle', { timeoutMs });
      await cluster.sleep(idleMs);
      if (idleMs < KEPT_MS) cluster.world.leader()?.process?.kill();
      cluster.startAll();
      await cluster.sleep(5_000);
      await cluster.api('drainWorker', { worker: await cluster.workerOf('idle') });
      await cluster.sleep(19_000);
      expect(await cluster.running()).toEqual(['idle']);
      await cluster.untilRunning([]);
    });
  });

  it('may save its data in a drain, if its function has stopFirst', async () => {
    const cluster = new Idle(2);
    cluster.world.sandboxes.drainMs = 6_000;
    await cluster.run(async () => {
      await cluster.callOnce('idle', { stopFirst: true });
      await cluster.sleep(KEPT_MS);
      await cluster.api('drainWorker', { worker: await cluster.workerOf('idle') });
      await cluster.sleep(5_000);
      expect(await cluster.running()).toEqual(['idle']);
      await cluster.untilRunning([]);
    });
  });

  it('gives way to the next revision of its function, even without a trial', async () => {
    const cluster = new Idle();
    const resources = { memoryMiB: 65_536 };
    await cluster.run(async () => {
      await cluster.callOnce('idle', { resources });
      await cluster.sleep(KEPT_MS);
      await cluster.callOnce('idle', { resources, env: { EDITION: '2' } });
      expect((await cluster.api('listSandboxes', {})).rows).toMatchObject([{ revision: 2 }]);
    });
  });

  it('stops when a deployment replaces its revision', async () => {
    const cluster = new Idle();
    await cluster.run(async () => {
      await cluster.callOnce('idle');
      await cluster.sleep(KEPT_MS);
      await cluster.callOnce('idle', { env: { EDITION: '2' } });
      await cluster.sleep(10_000);
      expect(await cluster.running()).toEqual(['idle']);
    });
  });
});
