/**
 * The rows of the table of workloads. Ordinary ones run well without any controller; the others are real
 * overloads.
 */
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { IMPATIENT, type Caller, type Hardware, type Shop } from './shop.ts';

export interface Workload extends Hardware {
  readonly isOverload?: true;
  /**
   * A named exception to the rule that no controller harms an ordinary load. The table fails if it no longer
   * applies.
   */
  readonly knownHarm?: readonly string[];
  /** Of the function `shop`. */
  readonly keys: Partial<WrittenDocument>;
  /** @returns the latencies of each kind of caller; infinite: it failed */
  readonly play: (shop: Shop) => Promise<Record<string, number[]>>;
}

const loadsFor = (ms: number): Partial<WrittenDocument> => ({ env: { LOAD_MS: String(ms) } });
const QUICK_START = loadsFor(100);
const NO_LIMIT = { concurrency: 0, ...QUICK_START };
const PAGE = { work: { cpuMs: 2 } };

const steady = async (shop: Shop, rate: number, seconds: number, caller?: Caller): Promise<number[]> =>
  (await shop.offer(rate, seconds, caller)).latencies;

const batchOf = (count: number, cpuMs: number): Workload => ({
  keys: { timeoutMs: 180_000, ...loadsFor(50) },
  play: async (shop) => ({ requests: await shop.together(count, { work: { cpuMs } }) }),
});

/** The visitors give up after two seconds. Without any controller, some of them fail too. */
const besideVisitors = ({ keys, play }: Workload): Workload => ({
  keys,
  play(shop) {
    void shop.offer(0.5, 40, { patienceMs: 2_000, ...PAGE });
    return play(shop);
  },
});

const uploading = (count: number): Workload => ({
  keys: loadsFor(300),
  async play(shop) {
    const uploads = shop.keepBusy(count, 55, { work: { cpuMs: 800 } });
    await shop.offer(1, 25, PAGE);
    return { pages: await steady(shop, 1, 25, PAGE), uploads: await uploads };
  },
});

/** Long computations begin together, and pages follow. */
function reports(count: number, cpuMs: number): Workload {
  return {
    keys: { timeoutMs: 180_000, ...QUICK_START },
    async play(shop) {
      const computed = shop.together(count, { work: { cpuMs } });
      await shop.sleep(15_000);
      return { pages: await steady(shop, 1, 20, PAGE), reports: await computed };
    },
  };
}

/** A server without a router waits for its backend on every request, the data plane's checks included. */
function slowBackend(closedPages: number): Workload {
  const work = { takesMs: 4_000, isBlocked: true, mayTimeOut: true };
  return {
    keys: NO_LIMIT,
    async play(shop) {
      shop.check = work;
      const visitors = steady(shop, 5, 40, { work });
      await shop.sleep(6_000);
      for (let n = 0; n < closedPages; n++) await shop.together(10, { work, patienceMs: 1_000 });
      return { visitors: await visitors };
    },
  };
}

/**
 * Three saves wait behind an export, while the editor's other page is reloaded. The first save shows their
 * order.
 */
function reloads(count: number, patienceMs: number): Workload {
  return {
    keys: { max: 1 },
    async play(shop) {
      const save = { work: { takesMs: 1_000 } };
      void shop.call({ work: { takesMs: count * patienceMs + 1_200 } });
      await shop.sleep(100);
      for (let n = 1; n < count; n++) await shop.together(2, { patienceMs });
      const page = shop.together(2, { patienceMs });
      await shop.sleep(patienceMs - 200);
      const first = shop.together(1, save);
      await page;
      const later = steady(shop, 4, 0.5, save);
      return { 'first save': await first, 'later saves': await later };
    },
  };
}

/** A burst of 2.5 times the capacity, whose callers try three times. Counts the callers after it. */
function retriedBurst(keys: Partial<WrittenDocument>, cpuMs = 100, seconds = 10): Workload {
  return {
    isOverload: true,
    keys,
    async play(shop) {
      const caller = { work: { cpuMs }, tries: 3, ...IMPATIENT };
      await shop.offer(2_500 / cpuMs, seconds, caller);
      return { 'later callers': await steady(shop, 500 / cpuMs, 5 * seconds, caller) };
    },
  };
}

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  'pages beside uploads': uploading(6),
  // The uploads occupy all of the small scale, and end too often to count as long requests. So pages queue
  // behind them.
  'pages beside 12 uploads': { knownHarm: ['held starts harms the pages'], ...uploading(12) },
  'pages beside 4 reports': reports(4, 15_000),
  'pages beside 12 reports': reports(12, 6_000),
  'a closed page': reloads(1, 2_500),
  'reloads during an export': reloads(4, 2_000),
  'a slow backend and a closed page': slowBackend(1),
  'a slow backend and impatient visitors': slowBackend(20),
  'long polls beside pages that compute': {
    keys: NO_LIMIT,
    async play(shop) {
      void shop.offer(2, 30, { work: { takesMs: 20_000, isBlocked: true }, ...IMPATIENT });
      return { pages: await steady(shop, 10, 30, { work: { cpuMs: 40 } }) };
    },
  },
  'a batch of 72 × 0.5 s': batchOf(72, 500),
  'a batch of 130 × 0.25 s': batchOf(130, 250),
  'a batch of 25 × 1.5 s': batchOf(25, 1_500),
  'a batch beside impatient visitors': besideVisitors(batchOf(72, 500)),
  'reports beside impatient visitors': besideVisitors(batchOf(12, 6_000)),
  'a batch with a short queue timeout': {
    ...batchOf(16, 4_000),
    keys: { timeoutMs: 180_000, queueTimeoutMs: 4_000, ...loadsFor(20) },
  },
  'a steady 1.2 cores': {
    cores: 2,
    keys: NO_LIMIT,
    play: async (shop) => ({ visitors: await steady(shop, 12, 90) }),
  },
  'a light load on many sandboxes': {
    keys: { min: 12, ...QUICK_START },
    async play(shop) {
      await shop.deploy('side', { min: 1 });
      void shop.keepBusy(1, 30, { name: 'side' });
      await shop.offer(10, 5, { work: { cpuMs: 20 } });
      return { visitors: await steady(shop, 10, 20, { work: { cpuMs: 20 } }) };
    },
  },
  'a visitor among scheduled starts': {
    cores: 2,
    keys: { min: 0, initial: 0, ...NO_LIMIT },
    async play(shop) {
      const names = Array.from({ length: 20 }, (_, n) => `job${n}`);
      for (const name of names) await shop.deploy(name, { initial: 0, ...loadsFor(1_000) });
      const beganMs = shop.world.nowMs;
      const jobs = names.map(async (name) => {
        const { state } = await shop.status(await shop.submit(name), 60);
        return state === 'succeeded' ? shop.world.nowMs - beganMs : Infinity;
      });
      await shop.sleep(500);
      return { visitor: await shop.together(1, PAGE), jobs: await Promise.all(jobs) };
    },
  },
  'a crowd among quiet functions': {
    cores: 2,
    keys: { min: 0, initial: 0, ...loadsFor(200) },
    async play(shop) {
      const names = Array.from({ length: 40 }, (_, n) => `quiet${n}`);
      for (const name of names) await shop.deploy(name, { initial: 0, ...loadsFor(200) });
      const quiet = Promise.all(names.map((name) => shop.call({ name, ...PAGE })));
      await shop.sleep(100);
      return { crowd: await shop.together(200, { work: { takesMs: 200 } }), quiet: await quiet };
    },
  },
  'a burst of patient callers': {
    isOverload: true,
    keys: {},
    async play(shop) {
      await shop.offer(20, 5);
      await shop.offer(7, 45);
      return { 'later callers': await steady(shop, 7, 10) };
    },
  },
  'twice the capacity, of slow requests': {
    isOverload: true,
    keys: {},
    play: async (shop) => ({ callers: await steady(shop, 1, 60, { work: { cpuMs: 2_000 }, ...IMPATIENT }) }),
  },
  'twice the capacity, of patient callers': {
    isOverload: true,
    keys: QUICK_START,
    play: async (shop) => ({
      callers: await steady(shop, 1, 90, { work: { cpuMs: 2_000 }, patienceMs: 20_000 }),
    }),
  },
  'twice the capacity': {
    isOverload: true,
    keys: {},
    play: async (shop) => ({ callers: await steady(shop, 20, 60, IMPATIENT) }),
  },
  'a retried burst': retriedBurst({}),
  'a retried burst of slow requests': retriedBurst(QUICK_START, 1_000, 30),
  'a retried burst without a limit': retriedBurst({ concurrency: 0 }),
  'a neighbour of an overload': {
    isOverload: true,
    keys: { min: 8, ...QUICK_START },
    async play(shop) {
      await shop.deploy('side', { min: 1 });
      await shop.overload();
      return { neighbour: await steady(shop, 2, 20, { name: 'side' }) };
    },
  },
};
