/**
 * Callers who never give up, on workers with one core each. Only spare CPU shortens their queue, so each
 * needless start prolongs it.
 */
import { describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { Shop, type Hardware, type Offered } from './shop.ts';

interface Burst extends Hardware {
  readonly keys?: Partial<WrittenDocument>;
  readonly requestMs: number;
  readonly startMs: number;
  /** The loads are multiples of the capacity. */
  readonly burst: { readonly load: number; readonly seconds: number };
  readonly usualLoad: number;
  readonly pagesPerSecond?: number;
}

const PAGE = { work: { cpuMs: 2 } };
const UPLOAD = { work: { cpuMs: 800 } };
const USUAL: Burst = { requestMs: 200, startMs: 3_000, burst: { load: 2, seconds: 5 }, usualLoad: 0.7 };

const slowest = async ({ latencies }: Offered) => Math.max(...(await latencies));

describe('a queue ends as if only two sandboxes a core had started, after', () => {
  it.each<[string, Burst]>([
    ['a burst', USUAL],
    ['a burst that leaves few requests open', { ...USUAL, requestMs: 800 }],
    [
      'a burst of requests that take seconds',
      { ...USUAL, requestMs: 2_000, burst: { load: 2, seconds: 10 } },
    ],
    ['a long burst, and then little load', { ...USUAL, burst: { load: 2, seconds: 22 }, usualLoad: 0.3 }],
    ['a burst among cheap pages', { ...USUAL, pagesPerSecond: 1 }],
    ['a burst, with a concurrency of four', { ...USUAL, requestMs: 100, keys: { concurrency: 4 } }],
    ['a burst, with only a low target', { ...USUAL, keys: { concurrency: 0, target: 2 } }],
    ['a burst on two workers', { ...USUAL, workers: 2 }],
  ])('%s', async (_name, shape) => {
    const { requestMs, startMs, burst, usualLoad, pagesPerSecond = 0, workers = 1 } = shape;
    const capacity = (1_000 * workers) / requestMs;
    const caller = { work: { cpuMs: requestMs } };
    // The CPU for the excess requests and for two starts comes from the time that the usual load leaves.
    const seconds = ((burst.load - 1) * burst.seconds + (2 * startMs) / 1_000) / (1 - usualLoad);
    const shop = new Shop(shape);
    await shop.play({ min: workers, env: { LOAD_MS: String(startMs) }, ...shape.keys }, async () => {
      void shop.offer(pagesPerSecond, burst.seconds + seconds, PAGE);
      const queued = [
        await shop.offer(burst.load * capacity, burst.seconds, caller),
        await shop.offer(usualLoad * capacity, seconds, caller),
      ];
      expect(await slowest(await shop.offer(usualLoad * capacity, 5, caller))).toBeLessThan(2 * requestMs);
      for (const offered of queued) expect(await slowest(offered), 'no caller fails').toBeLessThan(Infinity);
      expect(await shop.waitingFor()).toBe('');
    });
  });
});

describe('cheap requests still get sandboxes of their own', () => {
  const keys = { env: { LOAD_MS: '1000' } };

  it.each([0.2, 10])('if %d of them a second begin after six uploads have filled the core', async (rate) => {
    const shop = new Shop();
    await shop.play(keys, async () => {
      void shop.keepBusy(6, 70, UPLOAD);
      await shop.sleep(15_000);
      expect(shop.running.length).toBeLessThanOrEqual(3);
      await shop.offer(rate, 45, PAGE);
      expect(await slowest(await shop.offer(rate, 10, PAGE))).toBeLessThan(200);
    });
  });

  it('if they only wait, beside two computations that do not end', async () => {
    const shop = new Shop();
    await shop.play({ timeoutMs: 180_000, env: { LOAD_MS: '50' } }, async () => {
      void shop.together(2, { work: { cpuMs: 50_000 } });
      const waits = { work: { takesMs: 500 } };
      await shop.offer(5, 20, waits);
      expect(await slowest(await shop.offer(5, 5, waits))).toBeLessThan(600);
    });
  });
});
