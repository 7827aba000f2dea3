/**
 * Overload on workers with one core each. The chaos scenario `overload` does the same with real sandboxes.
 */
import { describe, expect, it } from 'vitest';
import { IMPATIENT, Shop, type Offered } from './load/shop.ts';

const QUICK_START = { env: { LOAD_MS: '50' } };
/** From eight sandboxes on, a worker with one core holds further starts. */
const AT_SMALL_SCALE = { min: 8, ...QUICK_START };

const served = async ({ latencies }: Offered) => (await latencies).filter(Number.isFinite).length;
const slowest = async ({ latencies }: Offered) => Math.max(...(await latencies));

describe('a function that uses all its CPU', () => {
  it.each([20, 50])('serves its capacity to %i impatient callers a second', async (rate) => {
    const shop = new Shop();
    await shop.play({}, async () => {
      await shop.offer(rate, 20, IMPATIENT);
      const calls = await shop.offer(rate, 10, IMPATIENT);
      await shop.offer(rate, 5, IMPATIENT);
      expect(await served(calls)).toBeGreaterThan(90);
    });
  });

  it('cancels a slow start when its callers begin to give up', async () => {
    const shop = new Shop();
    await shop.play({ min: 2, env: { LOAD_MS: '6000' } }, async () => {
      await shop.sleep(6_000);
      await shop.offer(20, 12, IMPATIENT);
      const calls = await shop.offer(20, 10, IMPATIENT);
      await shop.offer(20, 5, IMPATIENT);
      expect(await served(calls)).toBeGreaterThan(90);
    });
  });

  it.each([1, 0])('recovers although callers retry, with a concurrency of %i', async (concurrency) => {
    const shop = new Shop();
    const caller = { tries: 3, ...IMPATIENT };
    await shop.play({ concurrency }, async () => {
      await shop.offer(25, 10, caller);
      await shop.offer(5, 30, caller);
      expect(await served(await shop.offer(5, 20, caller))).toBe(100);
    });
  });

  it('recovers without a limit although one request of each data plane makes a check late', async () => {
    const shop = new Shop();
    const caller = { work: { cpuMs: 800 }, tries: 3, ...IMPATIENT };
    await shop.play({ concurrency: 0 }, async () => {
      await shop.offer(3, 90, caller);
      await shop.offer(0.5, 30, caller);
      expect(await served(await shop.offer(0.5, 40, caller))).toBe(20);
    });
  });

  it('gives a further sandbox no backlog, without a limit', async () => {
    const shop = new Shop({ workers: 2 });
    await shop.play({ concurrency: 0, max: 9, target: 10, ...QUICK_START }, async () => {
      const idle = shop.world.workers.find(({ id }) => !shop.running.join().includes(`:${id}:`))?.id ?? '';
      await shop.api('setCordon', { worker: idle, on: true });
      await shop.offer(25, 35, IMPATIENT);
      await shop.api('setCordon', { worker: idle, on: false });
      await shop.offer(25, 3, IMPATIENT);
      expect(await served(await shop.offer(25, 8, IMPATIENT))).toBeGreaterThan(140);
    });
  });

  it('has one held start, also under a new leader, and is described as limited by CPU', async () => {
    const shop = new Shop();
    await shop.play(AT_SMALL_SCALE, async () => {
      void shop.offer(1_000, 0.08, IMPATIENT);
      await shop.overload();
      const placed = await shop.placed();
      expect(placed.filter((one) => one !== 'shop ready')).toEqual(['shop starting']);
      expect(await shop.waitingFor()).toContain('limited by CPU');
      shop.world.leader()?.process?.kill();
      shop.startAll();
      await shop.sleep(15_000);
      expect(await shop.placed()).toEqual(placed);
      expect(await shop.waitingFor()).toContain('limited by CPU');
    });
  });

  it.each([0, 9])('uses a worker with a free core within five seconds, with max %i', async (max) => {
    const shop = new Shop({ workers: 2 });
    await shop.play({ max, ...QUICK_START }, async () => {
      const idle = shop.world.workers.find(({ id }) => !shop.running.join().includes(`:${id}:`))?.id ?? '';
      await shop.api('setCordon', { worker: idle, on: true });
      await shop.overload();
      await shop.api('setCordon', { worker: idle, on: false });
      await shop.sleep(5_000);
      expect(shop.running.join()).toContain(`:${idle}:`);
    });
  });

  it('leaves a drained worker, although the other one is saturated too', async () => {
    const shop = new Shop({ workers: 2 });
    await shop.play(QUICK_START, async () => {
      void shop.offer(20, 30, IMPATIENT);
      await shop.overload();
      const worker = shop.world.workers[0]?.id ?? '';
      const before = shop.running.length;
      await shop.api('drainWorker', { worker });
      await shop.sleep(15_000);
      expect(shop.running.join()).not.toContain(`:${worker}:`);
      expect(shop.running.length).toBeLessThanOrEqual(before + 2);
    });
  });

  it('gets the minimum of a new revision', async () => {
    const shop = new Shop();
    await shop.play({}, async () => {
      await shop.overload();
      const before = shop.running;
      await shop.deploy('shop', { min: 4, concurrency: 1, env: { LOAD_MS: '200' } });
      await shop.sleep(10_000);
      expect(shop.running.filter((one) => !before.includes(one)).length).toBeGreaterThanOrEqual(4);
    });
  });

  it('evicts no idle neighbour for held starts, and gives their room to another function', async () => {
    const shop = new Shop();
    await shop.play(AT_SMALL_SCALE, async () => {
      const ready = Array.from({ length: 8 }, () => 'shop ready');
      await shop.setQuota('s', { sandboxes: 10 });
      await shop.deploy('small', { initial: 0 });
      await shop.overload();
      await shop.deploy('side', { initial: 1 });
      await shop.sleep(15_000);
      expect(await shop.placed()).toEqual([...ready, 'shop starting', 'side ready']);
      expect((await shop.send('/function/small', { patienceMs: 1_000 })).status).toBe(200);
      expect(await shop.placed()).toEqual([...ready, 'side ready', 'small ready']);
    });
  });

  it.each([
    [3, 40_000],
    [12, 5_000],
    [25, 1_500],
  ])('serves %i requests that each compute for %i ms', async (count, cpuMs) => {
    const shop = new Shop();
    await shop.play({ timeoutMs: 180_000, env: { LOAD_MS: '50' } }, async () => {
      expect(await served(await shop.offer(count, 1, { work: { cpuMs } }))).toBe(count);
    });
  });

  it('starts sandboxes for eight long requests without waiting for a review', async () => {
    const shop = new Shop();
    await shop.play({ queueTimeoutMs: 4_000, env: { LOAD_MS: '20' } }, async () => {
      expect(await served(await shop.offer(8, 1, { work: { cpuMs: 5_000 } }))).toBe(8);
    });
  });

  it('serves its capacity of slow requests to impatient callers, once eight at a time have all been too late', async () => {
    const shop = new Shop();
    const caller = { work: { cpuMs: 2_000 }, ...IMPATIENT };
    await shop.play(QUICK_START, async () => {
      await shop.offer(1, 40, caller);
      expect(await served(await shop.offer(1, 30, caller))).toBeGreaterThan(12);
    });
  });

  it('gets a second sandbox beside a long computation, without a concurrency limit too', async () => {
    const shop = new Shop();
    await shop.play({ concurrency: 0, target: 2, env: { LOAD_MS: '50' } }, async () => {
      await shop.offer(1, 2, { work: { cpuMs: 20_000 } });
      await shop.sleep(5_000);
      expect(shop.running).toHaveLength(2);
    });
  });

  it('scales for requests that only wait, beside one that computes', async () => {
    const shop = new Shop();
    await shop.play({ env: { LOAD_MS: '50' } }, async () => {
      void shop.call({ work: { cpuMs: 50_000 } });
      const waits = { work: { takesMs: 500 } };
      await shop.offer(10, 15, waits);
      expect(await slowest(await shop.offer(10, 5, waits))).toBeLessThan(600);
    });
  });
});

describe('a function that only waits', () => {
  const work = { takesMs: 500, cpuMs: 0 };

  it('starts its sandboxes as fast as the core allows', async () => {
    const shop = new Shop();
    await shop.play({ env: { LOAD_MS: '100' } }, async () => {
      expect(await slowest(await shop.offer(200, 0.1, { work: { takesMs: 10_000 } }))).toBeLessThan(12_500);
    });
  });

  it('serves its capacity at its maximum, and all its patient callers', async () => {
    const shop = new Shop();
    await shop.play({ concurrency: 4, max: 1 }, async () => {
      const patient = shop.offer(1, 45, { work });
      await shop.offer(12, 20, { work, ...IMPATIENT });
      const calls = await shop.offer(12, 20, { work, ...IMPATIENT });
      expect(await shop.waitingFor()).toContain('limited by max 1');
      await shop.offer(12, 5, { work, ...IMPATIENT });
      expect(await served(calls)).toBeGreaterThan(130);
      expect(await slowest(await patient)).toBeLessThan(8_000);
    });
  });

  it('keeps all its slots while its callers abandon long polls', async () => {
    const shop = new Shop();
    await shop.play({ concurrency: 0, max: 1 }, async () => {
      void shop.offer(5, 30, { work: { takesMs: 20_000, isBlocked: true }, ...IMPATIENT });
      expect(await slowest(await shop.offer(3, 30, { work }))).toBeLessThan(600);
    });
  });
});
