/**
 * Verdicts on peers, on three hosts with a replica, a worker and a data plane each. The chaos scenarios
 * `host-*` use real hosts.
 */
import { assert, describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { CallCluster, type Answer, type Sent } from './calls/cluster.ts';
import { drawOptions } from './options.ts';

const HOSTS = [0, 1, 2];
const POST = { method: 'POST' };
const SLOW = { plan: [{ takesMs: 1_000 }] };

interface Timed extends Answer {
  /** Both count from the fault. */
  readonly sentMs: number;
  readonly endedMs: number;
}

const slowest = (all: readonly Timed[]): number => Math.max(...all.map((one) => one.endedMs - one.sentMs));
const failed = (all: readonly Timed[]): Timed[] => all.filter(({ status }) => status !== 200);

/** The victim has a sandbox of the function. Callers use the next host. */
class Hosts {
  readonly cluster: CallCluster;
  /** The tasks that have begun. */
  readonly commands: string[] = [];
  victim = 0;
  #faultMs = 0;

  constructor() {
    const timing = { ...drawOptions(1).timing, electionTimeoutMs: 500, heartbeatMs: 100 };
    this.cluster = new CallCluster(1, { dataPlanes: 3, workers: 3, lyingDisks: false, timing });
    this.cluster.world.sandboxes.commandOf = (sandbox) => {
      this.commands.push(sandbox);
      return { takesMs: 3_600_000 };
    };
  }

  get sandboxes(): string[] {
    return [...this.cluster.world.sandboxes.served.keys()];
  }

  get starts(): number {
    return this.cluster.world.sandboxes.started.size;
  }

  membersOf(host: number) {
    const { replicas, workers, planes } = this.cluster.world;
    return [replicas, workers, planes].flatMap((members) => members[host % 3] ?? []);
  }

  /** @param leader and `owner` are hosts, counted from the victim */
  run(keys: Partial<WrittenDocument>, { leader = 2, owner = 1 }, script: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    const { world } = cluster;
    return cluster.run(async () => {
      await cluster.sleep(4_000);
      this.victim = (world.replicas.findIndex((one) => one === world.leader()) + 3 - leader) % 3;
      const cordon = async (on: boolean): Promise<void> => {
        for (const [host, { id }] of world.workers.entries())
          if (host !== this.victim) await cluster.api('setCordon', { worker: id, on });
      };
      await cordon(keys.min === undefined);
      await cluster.deploy('shop', { stableWindowMs: 6_000, ...keys });
      await this.send({ via: world.planes[(this.victim + owner) % 3] });
      await cordon(false);
      await this.load(1_000);
      await script();
    });
  }

  /** Cuts the victim off from the other hosts. */
  silence(): void {
    const { world } = this.cluster;
    this.#faultMs = world.nowMs;
    for (const { id, process } of this.membersOf(this.victim)) {
      process?.pause();
      for (const other of HOSTS.flatMap((host) => (host === this.victim ? [] : this.membersOf(host)))) {
        world.network.cut(id, other.id);
        world.network.cut(other.id, id);
      }
    }
  }

  /** Its messages are late, and none is lost. */
  async pause(ms: number): Promise<void> {
    this.cutLink();
    for (const { process } of this.membersOf(this.victim)) process?.pause();
    await this.cluster.sleep(ms);
    this.cluster.world.reaches = () => true;
    for (const { process } of this.membersOf(this.victim)) process?.resume();
  }

  /** Between the victim and the callers' host. Both still reach the leader. */
  cutLink(): void {
    const { world } = this.cluster;
    const isOn = (host: number, id: string): boolean => this.membersOf(host).some((one) => one.id === id);
    const crosses = (from: string, to: string): boolean =>
      isOn(this.victim, from) && isOn(this.victim + 1, to);
    this.#faultMs = world.nowMs;
    world.reaches = (from, to) => !crosses(from, to) && !crosses(to, from);
  }

  async send(sent: Sent = {}): Promise<Timed> {
    const { world } = this.cluster;
    const atMs = world.nowMs;
    const answer = await this.cluster.send('/function/shop', {
      via: world.planes[(this.victim + 1) % 3],
      ...sent,
    });
    return { sentMs: atMs - this.#faultMs, endedMs: world.nowMs - this.#faultMs, ...answer };
  }

  /** 10 requests a second. */
  async load(ms: number, sent: Sent = {}): Promise<Timed[]> {
    const all: Promise<Timed>[] = [];
    for (let n = 0; n < ms / 100; n++) {
      all.push(this.send(sent));
      await this.cluster.sleep(100);
    }
    return Promise.all(all);
  }
}

function scenario(
  title: string,
  keys: Partial<WrittenDocument>,
  roles: { leader?: number; owner?: number },
  script: (hosts: Hosts, cluster: CallCluster) => Promise<void>,
): void {
  it(`${title} (three hosts)`, async () => {
    const hosts = new Hosts();
    await hosts.run(keys, roles, () => script(hosts, hosts.cluster));
    expect(hosts.cluster.world.violations).toEqual([]);
  });
}

describe.each([
  ['a follower', 2],
  ['the leader', 0],
])('when the host of %s goes silent', (_role, leader) => {
  for (const [title, keys, limitMs] of [
    ['another sandbox', { min: 3, placement: 'round-robin', loadBalancing: 'round-robin' }, 700],
    ['a spare', {}, 2_000],
    ['a spare despite a short queue timeout', { queueTimeoutMs: 300 }, 2_000],
    ['a spare under a concurrency limit', { concurrency: 50 }, 2_000],
  ] as const)
    scenario(`GETs and later POSTs go to ${title}`, keys, { leader }, async (hosts) => {
      hosts.silence();
      const [gets, posts] = await Promise.all([hosts.load(5_000), hosts.load(5_000, POST)]);
      expect(failed([...gets, ...posts.filter(({ sentMs }) => sentMs > 600)])).toEqual([]);
      expect(slowest(gets)).toBeGreaterThan(300);
      expect(slowest(gets)).toBeLessThan(limitMs);
    });

  scenario(
    'requests bypass its data plane as their owner',
    { concurrency: 1 },
    { leader, owner: 0 },
    async (hosts, cluster) => {
      const via = cluster.world.planes[(hosts.victim + 2) % 3];
      hosts.silence();
      const [gets, posts] = await Promise.all([hosts.load(8_000), hosts.load(8_000, { via, ...POST })]);
      const served = [...gets, ...posts.filter(({ sentMs }) => sentMs > 600)];
      expect(failed(served)).toEqual([]);
      expect(slowest(served)).toBeLessThan(leader === 0 ? 2_000 : 1_000);
    },
  );

  for (const [kind, keys] of [
    ['worker', {}],
    ['data plane', { concurrency: 5 }],
  ] as const)
    scenario(
      `a running POST and a DELETE fail once and name the ${kind}, and a GET is repeated`,
      keys,
      { leader, owner: 0 },
      async (hosts, cluster) => {
        const post = hosts.send({ headers: { 'x-call-id': 'the-post' }, ...POST, ...SLOW });
        const others = [hosts.send(SLOW), hosts.send({ method: 'DELETE', ...SLOW })];
        await cluster.sleep(100);
        hosts.silence();
        const { status, text, endedMs } = await post;
        expect(status).toBe(502);
        expect(text).toMatch(new RegExp(`worker-lost.*the host of ${kind} \\D+${hosts.victim + 1} was lost`));
        expect(endedMs).toBeLessThan(5_000);
        expect(await Promise.all(others)).toMatchObject([{ status: 200 }, { status: 502 }]);
        expect(cluster.runsOf('the-post')).toHaveLength(1);
      },
    );

  scenario(
    'the running calls of all data planes start again within 10 s',
    {},
    { leader },
    async (hosts, cluster) => {
      const plan = [{ takesMs: 30_000 }];
      const ids = await Promise.all(HOSTS.map(() => cluster.submit('shop', { plan })));
      await cluster.until('the calls', () => ids.every((id) => cluster.runsOf(id).length === 1));
      hosts.silence();
      await cluster.sleep(10_000);
      expect(ids.map((id) => cluster.runsOf(id).length)).toEqual([2, 2, 2]);
    },
  );
});

describe('a pause of 2 s fails no request', () => {
  for (const [title, keys, starts] of [
    ['costs one start', {}, 1],
    ['starts nothing at max, even with a short queue timeout', { max: 1, queueTimeoutMs: 500 }, 0],
    ['costs one start if it hits an owner', { concurrency: 50 }, 1],
    ['leaves an owner its sandbox', { max: 1, concurrency: 1, queueTimeoutMs: 500 }, 0],
  ] as const)
    scenario(`and ${title}`, keys, { owner: 0 }, async (hosts, cluster) => {
      const { sandboxes, starts: before } = hosts;
      const loads = [hosts.load(20_000), hosts.load(20_000, POST)];
      for (let n = 0; n < 3; n++) {
        await cluster.sleep(1_000);
        await hosts.pause(2_000);
      }
      expect(failed((await Promise.all(loads)).flat())).toEqual([]);
      expect([hosts.sandboxes, hosts.starts - before]).toEqual([sandboxes, starts]);
    });
});

scenario(
  'the spares of all data planes and the sandboxes of their owner stay within max',
  { concurrency: 1, max: 2 },
  { owner: 0 },
  async (hosts, cluster) => {
    const pause = hosts.pause(2_000);
    const loads = cluster.world.planes.map((via) => hosts.load(4_000, { via, plan: [{ takesMs: 150 }] }));
    let most = 0;
    for (let n = 0; n < 100; n++) {
      await cluster.sleep(50);
      most = Math.max(most, hosts.sandboxes.length);
    }
    await pause;
    expect([most, failed((await Promise.all(loads)).flat())]).toEqual([2, []]);
  },
);

scenario(
  'a worker whose disk hangs keeps its process under a new leader, and starts nothing',
  { processes: { job: { command: 'work', count: 1 } } },
  {},
  async (hosts, cluster) => {
    const { world } = cluster;
    const [replica, worker] = [world.replicas[hosts.victim], world.workers[hosts.victim]];
    assert(replica !== undefined && worker !== undefined);
    const { starts } = hosts;
    replica.disk.drive.hang();
    await cluster.api('transferLeadership', { to: world.replicas[(hosts.victim + 1) % 3]?.id ?? '' });
    expect(failed(await hosts.load(10_000))).toEqual([]);
    for (const { id } of world.workers)
      if (id !== worker.id) await cluster.api('setCordon', { worker: id, on: true });
    await cluster.deploy('other', { queueTimeoutMs: 2_000 });
    expect((await cluster.send('/function/other')).status).toBe(503);
    expect([hosts.commands.length, hosts.starts]).toEqual([1, starts]);
  },
);

scenario(
  'pauses just below suspicionMs double no process, even without requests',
  { processes: { job: { command: 'work', count: 1 } } },
  {},
  async (hosts, cluster) => {
    expect(hosts.commands).toHaveLength(1);
    for (const restMs of [2_000, 2_300, 2_600]) {
      await cluster.sleep(restMs);
      await hosts.pause(2_900);
    }
    expect(hosts.commands).toHaveLength(1);
  },
);

scenario('a pause discards no running GET, and hedges only some', {}, {}, async (hosts, cluster) => {
  const ids = Array.from({ length: 50 }, (_, n) => `get-${n}`);
  const plan = [{ takesMs: 10_000 }, { takesMs: 10_000 }];
  const gets = Promise.all(ids.map((id) => hosts.send({ headers: { 'x-call-id': id }, plan })));
  await cluster.sleep(6_000);
  await hosts.pause(2_500);
  expect(failed(await gets)).toEqual([]);
  expect(slowest(await gets)).toBeLessThan(10_500);
  const hedged = ids.filter((id) => cluster.runsOf(id).length > 1);
  expect(hedged.length).toBeGreaterThanOrEqual(10);
  expect(hedged.length).toBeLessThanOrEqual(20);
});

describe('behind a broken link', () => {
  scenario('a running POST fails after 20 s', { timeoutMs: 120_000 }, {}, async (hosts, cluster) => {
    const post = hosts.send({ patienceMs: 60_000, ...POST, ...SLOW });
    await cluster.sleep(100);
    hosts.cutLink();
    const { text, endedMs } = await post;
    expect([text, Math.round(endedMs / 1_000)]).toEqual([expect.stringContaining('worker-lost'), 20]);
  });

  for (const [title, keys, limitMs] of [
    ['a spare', {}, 1_500],
    ['a spare of its own under a concurrency limit', { concurrency: 50 }, 1_500],
    ['the moved sandbox of a function at max', { max: 1 }, 5_000],
    ['another owner', { max: 1, concurrency: 50 }, 6_000],
  ] as const)
    scenario(`a data plane gets ${title}`, keys, { owner: 0 }, async (hosts) => {
      const before = hosts.starts;
      hosts.cutLink();
      const gets = await hosts.load(20_000);
      expect([failed(gets), hosts.starts - before]).toEqual([[], 1]);
      expect(slowest(gets)).toBeLessThan(limitMs);
    });

  scenario(
    'a running POST outlasts 10 s, because the leader does not agree',
    {},
    {},
    async (hosts, cluster) => {
      const post = hosts.send({ ...POST, ...SLOW });
      await cluster.sleep(100);
      hosts.cutLink();
      await cluster.sleep(10_000);
      cluster.world.reaches = () => true;
      expect(failed([await post])).toEqual([]);
    },
  );
});
