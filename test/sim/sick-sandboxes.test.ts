/**
 * Sandboxes that run and do not work, behind two data planes. The chaos scenario `sick-sandboxes` does the
 * same with real processes.
 */
import { describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { headerOf } from '../../src/data-plane/http/headers.ts';
import type { UpstreamRequest } from '../../src/ports/upstream.ts';
import { CallCluster, type Sent } from './calls/cluster.ts';
import type { Scripted } from './sim-http.ts';

const TIMEOUT_MS = 2_000;
const NEVER = { takesMs: 3_600_000, mayTimeOut: true };

type Behaviour = (request: UpstreamRequest) => Scripted;

const isCheck = ({ target }: UpstreamRequest): boolean => target === '*';
const SICKNESSES = {
  errors: () => ({ status: 503, takesMs: 0.1 }),
  hangs: (request) => (isCheck(request) ? {} : NEVER),
  spins: () => ({ isBlocked: true, ...NEVER }),
} satisfies Record<string, Behaviour>;

class Shop {
  readonly cluster: CallCluster;
  /** By address. */
  readonly behaviours = new Map<string, Behaviour>();
  readonly arrivals: { address: string; atMs: number }[] = [];
  #first: string[] = [];

  constructor(seed = 1, replicas = 1) {
    this.cluster = new CallCluster(seed, { replicas, lyingDisks: false });
    const { world } = this.cluster;
    world.sandboxes.script = (_name, request) => {
      if (!isCheck(request)) this.arrivals.push({ address: request.address, atMs: world.nowMs });
      const planned = JSON.parse(headerOf(request.headers, 'x-plan') ?? '[{}]') as Scripted[];
      return this.behaviours.get(request.address)?.(request) ?? { takesMs: 20, ...planned[0] };
    };
  }

  get nowMs(): number {
    return this.cluster.world.nowMs;
  }

  get running(): string[] {
    return [...this.cluster.world.sandboxes.served.keys()];
  }

  /** Of the first sandboxes. */
  get replaced(): string[] {
    return this.#first.filter((address) => !this.running.includes(address));
  }

  run(
    count: number,
    keys: Partial<WrittenDocument>,
    script: (first: string[]) => Promise<void>,
  ): Promise<void> {
    const { cluster } = this;
    return cluster.run(async () => {
      await cluster.deploy('shop', { min: count, max: count, timeoutMs: TIMEOUT_MS, ...keys });
      await cluster.until('its sandboxes', () => this.running.length === count);
      await cluster.sleep(1_000);
      this.#first = this.running;
      await script(this.#first);
    });
  }

  /** 50 requests a second. */
  async load(ms: number, sent: (n: number) => Sent = () => ({})): Promise<void> {
    for (let n = 0; n < ms / 20; n++) {
      void this.cluster.send('/function/shop', sent(n));
      await this.cluster.sleep(20);
    }
  }

  shareOf(address: string, fromMs: number): number {
    const later = this.arrivals.filter(({ atMs }) => atMs >= fromMs);
    return later.filter((arrival) => arrival.address === address).length / later.length;
  }

  async killLeader(): Promise<void> {
    const { world } = this.cluster;
    const leader = world.leader();
    if (leader === undefined) throw new Error('there is no leader');
    leader.process?.kill();
    await this.cluster.sleep(5_000);
    world.startReplica(leader);
  }
}

describe.each(['two-choices', 'round-robin'] as const)('of four sandboxes with %s', (loadBalancing) => {
  it.each([
    ['errors', 20_000, 2_000],
    ['spins', 20_000, TIMEOUT_MS + 2_000],
    ['spins', 500, TIMEOUT_MS + 2_000],
    ['hangs', 20_000, 3 * TIMEOUT_MS + 15_000],
    ['hangs', 500, 3 * TIMEOUT_MS + 15_000],
  ] as const)(
    'one that %s, with callers that wait %i ms, loses its requests within %i ms and is replaced through a failover',
    async (sickness, patienceMs, boundMs) => {
      const shop = new Shop(patienceMs + boundMs, 3);
      await shop.run(4, { loadBalancing }, async ([sick = '']) => {
        await shop.load(2_000);
        shop.behaviours.set(sick, SICKNESSES[sickness]);
        const fromMs = shop.nowMs + boundMs;
        await Promise.all([shop.load(boundMs + 8_000, () => ({ patienceMs })), shop.killLeader()]);
        expect(shop.shareOf(sick, fromMs)).toBeLessThan(0.02);
        await shop.load(10_000, () => ({ patienceMs }));
        expect([shop.replaced, shop.running.length]).toEqual([[sick], 4]);
      });
    },
  );
});

it('a sandbox that returns 503 while it loads is ejected, and serves afterwards', async () => {
  const shop = new Shop();
  await shop.run(2, {}, async ([loading = '']) => {
    shop.behaviours.set(loading, SICKNESSES.errors);
    await shop.load(25_000);
    expect(shop.shareOf(loading, shop.nowMs - 20_000)).toBeLessThan(0.02);
    shop.behaviours.clear();
    await shop.load(8_000);
    expect(shop.shareOf(loading, shop.nowMs - 2_000)).toBeGreaterThan(0.3);
  });
});

it('an outlier is ejected without a leader, and replaced with its reason when there is one', async () => {
  const shop = new Shop();
  const { world } = shop.cluster;
  await shop.run(3, {}, async ([sick = '']) => {
    await shop.load(2_000);
    for (const replica of world.replicas) replica.process?.kill();
    shop.behaviours.set(sick, SICKNESSES.errors);
    const fromMs = shop.nowMs + 2_000;
    await shop.load(20_000);
    expect(shop.shareOf(sick, fromMs)).toBeLessThan(0.02);
    for (const replica of world.replicas) world.startReplica(replica);
    await shop.load(25_000);
    expect(shop.replaced).toEqual([sick]);
    const query = { after: 0, afterTerm: 0, kinds: ['withdrawn'], function: 'shop' };
    const { rows } = await shop.cluster.api('listEvents', query);
    expect(rows.map(({ message }) => message).join()).toContain('its requests fail while those of other');
    const log = await shop.cluster.api('getLogs', {
      function: 'shop',
      sandbox: '',
      cursors: [],
      limit: 0,
      containsAny: [],
    });
    expect(log.rows.map(({ worker, sandbox, text }) => `tcp:${worker}:${sandbox} ${text}`)).toContain(
      `${sick} baton: the sandbox is stopped, because its requests fail while those of other sandboxes succeed`,
    );
  });
});

it('an outlier that recovers gets its share back, and stays', async () => {
  const shop = new Shop();
  await shop.run(3, {}, async ([sick = '']) => {
    shop.behaviours.set(sick, SICKNESSES.errors);
    await shop.load(8_000);
    shop.behaviours.clear();
    const fromMs = shop.nowMs + 5_000;
    await shop.load(20_000);
    expect([shop.replaced, shop.shareOf(sick, fromMs) > 0.25]).toEqual([[], true]);
  });
});

it.each(['errors', 'hangs'] as const)(
  'when every sandbox %s, none is ejected or restarted',
  async (sickness) => {
    const shop = new Shop();
    await shop.run(4, { loadBalancing: 'round-robin' }, async (all) => {
      await shop.load(2_000);
      for (const address of all) shop.behaviours.set(address, SICKNESSES[sickness]);
      const fromMs = shop.nowMs;
      await shop.load(30_000);
      for (const address of all) expect(shop.shareOf(address, fromMs)).toBeCloseTo(0.25, 1);
      shop.behaviours.clear();
      await shop.load(5_000);
      expect(shop.replaced).toEqual([]);
    });
  },
);

it('sandboxes that all spin are all replaced', async () => {
  const shop = new Shop();
  await shop.run(2, {}, async (all) => {
    for (const address of all) shop.behaviours.set(address, SICKNESSES.spins);
    await shop.load(20_000, () => ({ patienceMs: 500 }));
    expect(shop.replaced).toEqual(all);
  });
});

it('a lone sandbox that spins is replaced although every caller gives up, and the metrics show them', async () => {
  const shop = new Shop();
  await shop.run(1, {}, async ([sick = '']) => {
    shop.behaviours.set(sick, SICKNESSES.spins);
    for (let call = 0; call < 6; call++) await shop.cluster.send('/function/shop', { patienceMs: 500 });
    await shop.cluster.sleep(10_000);
    expect(shop.replaced).toEqual([sick]);
    const withdrawn = { after: 0, afterTerm: 0, kinds: ['withdrawn'], function: '' };
    expect((await shop.cluster.api('listEvents', withdrawn)).rows[0]?.message).toContain(
      'it accepts connections but does not respond',
    );
    const all = { function: '', search: '', order: '', history: false };
    expect((await shop.cluster.api('listMetrics', all)).rows).toMatchObject([
      { state: 'failing', metrics: { recent: { requests: 6, errors: 0, abandoned: 6 } } },
    ]);
    const via = shop.cluster.world.planes[0];
    expect((await shop.cluster.send('/metrics', { via })).text).toContain(
      'baton_function_abandoned_total{function="shop",revision="1"} 3',
    );
  });
});

describe('callers that disconnect get no sandbox replaced', () => {
  const poll = { plan: [NEVER], patienceMs: 300 };

  it.each([
    ['from endless long polls', 1, () => poll],
    ['from endless long polls at several sandboxes', 3, () => poll],
    ['from the requests that round robin gives to one sandbox', 2, (n: number) => (n % 4 < 2 ? poll : {})],
  ])('%s', async (_title, count, sent) => {
    const shop = new Shop();
    await shop.run(count, { loadBalancing: 'round-robin' }, async () => {
      await shop.load(30_000, sent);
      expect(shop.replaced).toEqual([]);
    });
  });

  it('from a single-threaded server that works through their requests for many timeouts', async () => {
    const shop = new Shop();
    await shop.run(1, {}, async ([busy = '']) => {
      let freeMs = 0;
      shop.behaviours.set(busy, (request) => {
        freeMs = Math.max(freeMs, shop.nowMs) + (isCheck(request) ? 1 : 1_500);
        return { takesMs: freeMs - shop.nowMs, isBlocked: true, mayTimeOut: true };
      });
      await shop.load(400, () => ({ patienceMs: 300 }));
      await shop.cluster.sleep(40_000);
      expect(shop.replaced).toEqual([]);
    });
  });
});
