/**
 * How long a stopping sandbox may take to exit (core/leader/sandboxes/exit-time.ts). Its program never exits,
 * unless a test says otherwise. By default, `timeout` is 60 s and `queueTimeout` is 30 s.
 */
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import type { ExitTerms } from '../../src/core/model/messages/command.ts';
import type { SandboxDriver } from '../../src/ports/sandbox-driver.ts';
import { SimulatedDriver } from '../../src/sandbox/simulated/simulated.ts';
import { CallCluster } from './calls/cluster.ts';

type Keys = Partial<WrittenDocument>;

const SEED = Number(process.env['SEED'] ?? 1);
const name = 'shop';
const TEN_MINUTES = { timeoutMs: 600_000 };
const SCALES_TO_ZERO = { stableWindowMs: 6_000, scaleToZeroGraceMs: 1_000 };

/** A function whose second revision serves. */
class Shop {
  readonly cluster = new CallCluster(SEED, { startMs: 300, lyingDisks: false });
  readonly #keys: Keys;
  readonly #drains = vi.spyOn(SimulatedDriver.prototype as SandboxDriver, 'drain').mock;
  #address = '';
  #changes = 0;

  constructor(keys: Keys) {
    this.#keys = keys;
  }

  async open(): Promise<void> {
    const { sandboxes } = this.cluster.world;
    await this.cluster.sleep(4_000);
    await this.deploy();
    await this.deploy();
    await this.cluster.until('one sandbox', () => sandboxes.served.size === 1);
    [this.#address = ''] = sandboxes.served.keys();
    sandboxes.drainMs = Infinity;
  }

  deploy(keys: Keys = {}): Promise<unknown> {
    const env = { VERSION: `${++this.#changes}` };
    return this.cluster.deploy(name, { stopFirst: true, max: 1, env, ...this.#keys, ...keys }, true);
  }

  mutation() {
    return { name, requestId: `0-change${++this.#changes}`, ifGeneration: undefined };
  }

  get worker(): string {
    return this.cluster.world.sandboxes.served.get(this.#address)?.process.id ?? '';
  }

  /** Waits for the SIGTERM of the sandbox that served at first, and returns its time to exit. */
  async stop(): Promise<{ readonly graceMs: number; readonly terms: ExitTerms | undefined }> {
    const find = () => this.#drains.calls.find(([sandbox]) => this.#address.endsWith(`:${sandbox}`));
    await this.cluster.until('SIGTERM', find, 200_000);
    const [, graceMs = 0, , terms] = find() ?? [];
    return { graceMs, terms };
  }

  /** Returns the seconds from now to that sandbox's exit. */
  async untilExit(): Promise<number> {
    const { world } = this.cluster;
    const sinceMs = world.nowMs;
    await this.cluster.until('the exit', () => !world.sandboxes.served.has(this.#address), 200_000);
    return (world.nowMs - sinceMs) / 1_000;
  }

  async visit(): Promise<number> {
    return (await this.cluster.send(`/function/${name}`, { patienceMs: 120_000 })).status;
  }

  /** Sends a visitor each second until the exit. @returns their distinct statuses */
  async visitors(): Promise<number[]> {
    const exited = this.untilExit().then(() => true);
    const statuses: Promise<number>[] = [];
    do statuses.push(this.visit());
    while (!(await Promise.race([exited, this.cluster.sleep(1_000)])));
    return [...new Set(await Promise.all(statuses))];
  }

  write(takesMs: number): void {
    void this.cluster.send(`/function/${name}`, { method: 'POST', plan: [{ takesMs }], patienceMs: 120_000 });
  }

  async kills(): Promise<string[]> {
    await this.cluster.sleep(2_000);
    const query = { after: 0, afterTerm: 0, function: name, kinds: ['killed'] };
    return (await this.cluster.api('listEvents', query)).rows.map(({ message }) => message);
  }
}

async function play(keys: Keys, script: (shop: Shop) => Promise<void>, loadMs = 0): Promise<void> {
  const shop = new Shop(keys);
  shop.cluster.world.sandboxes.loadMs = loadMs;
  await shop.cluster.run(async () => {
    await shop.open();
    await script(shop);
  });
  expect(shop.cluster.world.violations).toEqual([]);
}

const COMMANDS = {
  deployment: (shop: Shop) => shop.deploy(),
  rollback: (shop: Shop) => shop.cluster.api('rollbackFunction', shop.mutation()),
  'change of traffic': (shop: Shop) =>
    shop.cluster.api('routeFunction', { traffic: { 1: 100 }, tags: {}, ...shop.mutation() }),
  restart: (shop: Shop) => shop.cluster.api('restartFunction', { name }),
  drain: (shop: Shop) => shop.cluster.api('drainWorker', { worker: shop.worker }),
  deletion: (shop: Shop) => shop.cluster.delete(name),
};

/** The tests judge the sandbox and its callers, and not the command's result. */
const begin = (command: keyof typeof COMMANDS, shop: Shop): void =>
  void COMMANDS[command](shop).catch(() => undefined);

afterEach(() => void vi.restoreAllMocks());

describe('with stopFirst', () => {
  it.each<[string, Keys, number]>([
    ['two thirds of queueTimeout', {}, 20_000],
    ['no more with a long timeout', TEN_MINUTES, 20_000],
    ['more with a long queueTimeout', { queueTimeoutMs: 69_000 }, 46_000],
    ['at most its timeout', { queueTimeoutMs: 120_000 }, 60_000],
    ['at least a quarter of queueTimeout', { timeoutMs: 2_000 }, 7_500],
  ])('a sandbox has %s, even if nobody waits', (_what, keys, graceMs) =>
    play(keys, async (shop) => {
      begin('deployment', shop);
      expect(await shop.stop()).toMatchObject({ graceMs });
    }),
  );

  it.each([
    ['deployment', 600_000],
    ['change of traffic', 600_000],
    ['restart', 600_000],
    ['drain', 600_000],
    ['deletion', 600_000],
    ['rollback', 0],
  ] as const)('a %s gives that time, and %d ms to the work of waitUntil', (command, workMs) =>
    play(TEN_MINUTES, async (shop) => {
      begin(command, shop);
      expect(await shop.stop()).toEqual({ graceMs: 20_000, terms: { leastMs: 7_500, workMs } });
    }),
  );

  it.each(['deployment', 'rollback', 'restart', 'drain'] as const)(
    'a %s fails no visitor, and an event names the kill',
    (command) =>
      play(TEN_MINUTES, async (shop) => {
        begin(command, shop);
        expect(await shop.visitors()).toEqual([200]);
        expect(await shop.kills()).toEqual([
          'it did not exit in time; make it exit at SIGTERM, or raise its queueTimeout and timeout',
        ]);
      }),
  );

  it('a program that saves for 15 s is not killed', () =>
    play({}, async (shop) => {
      shop.cluster.world.sandboxes.drainMs = 15_000;
      begin('deployment', shop);
      expect(await shop.visitors()).toEqual([200]);
      expect(await shop.kills()).toEqual([]);
    }));

  it('a quota of zero sandboxes leaves it its timeout, however long visitors have waited', () =>
    play({}, async (shop) => {
      shop.write(15_000);
      await shop.cluster.sleep(500);
      await shop.cluster.setQuota(name, { sandboxes: 0 });
      await shop.cluster.sleep(1_000);
      const statuses = shop.visitors();
      expect(await shop.stop()).toMatchObject({ graceMs: 60_000 });
      expect(await statuses).toEqual([503]);
    }));

  it('a visitor who arrives after an idle stop has begun is served', () =>
    play({ ...TEN_MINUTES, ...SCALES_TO_ZERO }, async (shop) => {
      expect(await shop.stop()).toMatchObject({ graceMs: 20_000 });
      expect(await shop.visit()).toBe(200);
    }));

  it('a new leader neither extends nor shortens the time, and names the kill', () =>
    play(TEN_MINUTES, async (shop) => {
      const statuses = shop.visitors();
      begin('deployment', shop);
      await shop.stop();
      const exit = shop.untilExit();
      await shop.cluster.sleep(5_000);
      shop.cluster.world.leader()?.process?.kill();
      // The clocks of simulated processes drift.
      expect(await exit).toBeCloseTo(20, -0.5);
      expect(await statuses).toEqual([200]);
      expect(await shop.kills()).toEqual([expect.stringContaining('queueTimeout')]);
    }));

  it('a sandbox without the key gets the same time if its successor has it', () =>
    play({ stopFirst: false }, async (shop) => {
      void shop.deploy({ stopFirst: true });
      expect(await shop.stop()).toEqual({ graceMs: 20_000, terms: { leastMs: 7_500, workMs: 60_000 } });
    }));
});

describe('the time that visitors have waited before SIGTERM', () => {
  /** They wait behind a write that began while the sandbox served on for an earlier one. */
  async function graceAfter(shop: Shop, waitMs: number): Promise<number> {
    shop.write(4_000);
    await shop.cluster.sleep(500);
    begin('deployment', shop);
    await shop.cluster.sleep(2_500);
    shop.write(1_000 + waitMs);
    const statuses = shop.visitors();
    const { graceMs } = await shop.stop();
    expect(await statuses).toEqual([200]);
    return graceMs;
  }

  it('is taken from the two thirds', () =>
    play({}, async (shop) => expect(await graceAfter(shop, 8_000)).toBeCloseTo(12_500, -3.5)));

  it('is not taken from a timeout that still fits', () =>
    play({ timeoutMs: 10_000 }, async (shop) => expect(await graceAfter(shop, 8_000)).toBe(10_000)));

  it('leaves a quarter', () => play({}, async (shop) => expect(await graceAfter(shop, 18_000)).toBe(7_500)));
});

describe('a program whose long poll goes to the next sandbox', () => {
  const PROGRAM: Keys = { runtime: 'program', entry: '', command: ['serve'] };

  /** The second poll begins while the sandbox serves on for the first one. */
  async function deployWhilePolled(shop: Shop, takesMs: number): Promise<void> {
    const poll = (ms: number) => shop.cluster.send(`/function/${name}`, { plan: [{ takesMs: ms }] });
    void poll(4_000);
    await shop.cluster.sleep(500);
    begin('deployment', shop);
    await shop.cluster.sleep(3_000);
    void poll(takesMs);
  }

  it('has the time to finish a poll of 25 s all the same, and to save afterwards', () =>
    play(PROGRAM, async (shop) => {
      shop.cluster.world.sandboxes.drainMs = 24_000;
      const statuses = shop.visitors();
      await deployWhilePolled(shop, 25_000);
      expect(await statuses).toEqual([200]);
      expect(await shop.kills()).toEqual([]);
    }));

  it.each<[string, Keys]>([
    ['by default', {}],
    ['with a stated queueTimeout', { queueTimeoutMs: 31_000 }],
  ])('fails no visitor if it never exits, %s', (_what, keys) =>
    play({ ...PROGRAM, ...keys }, async (shop) => {
      const statuses = shop.visitors();
      await deployWhilePolled(shop, 25_000);
      expect(await statuses).toEqual([200]);
      expect(await shop.kills()).toHaveLength(1);
    }),
  );

  it('gets no more time for a request that ends at once', () =>
    play(PROGRAM, async (shop) => {
      await deployWhilePolled(shop, 1_000);
      expect(await shop.stop()).toMatchObject({ graceMs: 20_000 });
    }));
});

describe('a start of 14 s', () => {
  const LOAD_MS = 14_000;

  it.each<[string, Keys, number]>([
    ['takes nothing from the time, because visitors wait longer for it', {}, 20_000],
    ['shortens the time if the owner has set queueTimeout', { queueTimeoutMs: 31_000 }, 14_700],
  ])('%s', (_what, keys, graceMs) => {
    reportLoad(LOAD_MS);
    const script = async (shop: Shop): Promise<void> => {
      const statuses = shop.visitors();
      begin('deployment', shop);
      expect((await shop.stop()).graceMs).toBeCloseTo(graceMs, -3.3);
      expect(await statuses).toEqual([200]);
    };
    return play({ startTimeoutMs: 60_000, ...keys }, script, LOAD_MS);
  });

  /** A real worker reports the load as a stage of the start. */
  function reportLoad(loadMs: number): void {
    const start = Reflect.get(SimulatedDriver.prototype, 'start');
    vi.spyOn(SimulatedDriver.prototype, 'start').mockImplementation(async function (
      this: SimulatedDriver,
      request,
    ) {
      const started = await start.call(this, request);
      return { ...started, stages: [...started.stages, { name: 'load', micros: loadMs * 1_000 }] };
    });
  }
});

describe('without stopFirst', () => {
  it.each(['deployment', 'rollback', 'deletion'] as const)('a %s leaves a sandbox its timeout', (command) =>
    play({ stopFirst: false }, async (shop) => {
      begin(command, shop);
      expect(await shop.stop()).toEqual({ graceMs: 60_000, terms: undefined });
    }),
  );

  it('a sandbox that yields its room to the next revision has a quarter of queueTimeout', () =>
    play({ stopFirst: false, resources: { memoryMiB: 40_000 } }, async (shop) => {
      const { workers } = shop.cluster.world;
      await shop.cluster.api('drainWorker', {
        worker: workers.find(({ id }) => id !== shop.worker)?.id ?? '',
      });
      begin('rollback', shop);
      expect(await shop.stop()).toEqual({ graceMs: 7_500, terms: undefined });
      await shop.untilExit();
      expect(await shop.kills()).toEqual(['it did not exit in time; make it exit at SIGTERM']);
    }));

  it('the event of a kill names only the timeout', () =>
    play({ stopFirst: false }, async (shop) => {
      begin('deployment', shop);
      await shop.untilExit();
      expect(await shop.kills()).toEqual([expect.stringMatching(/SIGTERM, or raise its timeout$/)]);
    }));
});
