/**
 * Keys, vouchers and rate limits with the real roles: over failovers, restarts from the table file, and
 * several data planes.
 */
import { describe, expect, it } from 'vitest';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import { isBatonError } from '../../src/lib/errors.ts';
import type { HeaderList } from '../../src/ports/http-front.ts';
import { ARTIFACT } from './clients.ts';
import type { SimDataPlane, SimReplica } from './members.ts';
import { drawOptions } from './options.ts';
import { VOUCHERS, World } from './world.ts';

const PATIENCE_MS = 30_000;
type Service = NonNullable<SimReplica['service']>;

const secretOf = (n: number): string => `baton_key_${n.toString(16).padStart(64, '0')}`;
const withKey = (n: number): HeaderList => [['x-api-key', secretOf(n)]];

class Cluster {
  readonly world: World;
  #requests = 0;

  private constructor(seed: number) {
    const options = drawOptions(seed);
    const timing = { ...options.timing, snapshotEvery: 5 };
    this.world = new World({ ...options, timing, replicas: 3, dataPlanes: 3, workers: 1, lyingDisks: false });
  }

  static async boot(seed: number): Promise<Cluster> {
    const cluster = new Cluster(seed);
    const { world } = cluster;
    await world.bootstrap();
    for (const { disk } of world.replicas) disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
    for (const replica of world.replicas) world.startReplica(replica);
    for (const worker of world.workers) world.startWorker(worker);
    for (const plane of world.planes) world.startPlane(plane);
    await cluster.until(() => world.planes.every(({ plane }) => plane?.isConfirmed === true));
    return cluster;
  }

  async until(isDone: () => boolean): Promise<void> {
    await this.world.scheduler.runUntil(this.world.nowMs + PATIENCE_MS, isDone);
    expect(this.world.violations).toEqual([]);
    expect(isDone()).toBe(true);
  }

  async pass(ms: number): Promise<void> {
    await this.world.scheduler.runUntil(this.world.nowMs + ms);
  }

  /**
   * Repeats the request under one id until it is acknowledged.
   * @param killAfterMs the first leader is killed this long after it received it
   */
  async mutate<Reply>(
    send: (service: Service, requestId: string) => Promise<Reply>,
    killAfterMs?: number,
  ): Promise<Reply> {
    const { world } = this;
    const requestId = `1-r${++this.#requests}`;
    for (let killMs = killAfterMs; ; killMs = undefined) {
      await this.until(() => world.leader() !== undefined);
      const leader = world.leader() as SimReplica;
      const { process } = leader;
      const result: { reply?: Reply; error?: unknown } = {};
      send(leader.service as Service, requestId).then(
        (reply) => (result.reply = reply),
        (error: unknown) => (result.error = error),
      );
      if (killMs !== undefined) {
        await this.pass(killMs);
        process?.kill();
      }
      await this.until(() => Object.keys(result).length > 0 || process?.alive !== true);
      world.scheduler.after(2_000, () => world.startReplica(leader));
      if (result.reply !== undefined) return result.reply;
      if (isBatonError(result.error, 'not-found') || isBatonError(result.error, 'already-exists'))
        throw result.error;
    }
  }

  deploy(name: string, keys: object): Promise<unknown> {
    const document = writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', min: 1, ...keys });
    return this.mutate((service, requestId) =>
      service.call(
        'putFunction',
        { requestId, ifGeneration: undefined, function: document, trial: false },
        false,
      ),
    );
  }

  createKey(n: number, killAfterMs?: number): Promise<{ readonly laggards: readonly string[] }> {
    const key = { function: 'hook', name: `k${n}`, key: secretOf(n) };
    return this.mutate(
      (service, requestId) => service.call('createKey', { requestId, ...key }, false),
      killAfterMs,
    );
  }

  revokeKey(n: number, killAfterMs?: number): Promise<Record<'laggards' | 'silent', readonly string[]>> {
    const key = { function: 'hook', name: `k${n}` };
    return this.mutate(
      (service, requestId) => service.call('revokeKey', { requestId, ...key }, false),
      killAfterMs,
    );
  }

  async call({ front }: SimDataPlane, name: string, headers: HeaderList): Promise<number> {
    let status = 0;
    front.send(`/function/${name}`, headers, (answer) => (status = answer.status));
    await this.until(() => status > 0);
    return status;
  }

  /** The distinct statuses through all data planes. */
  async statuses(name: string, headers: HeaderList): Promise<number[]> {
    const statuses = new Set<number>();
    for (const plane of this.world.planes) statuses.add(await this.call(plane, name, headers));
    return [...statuses];
  }

  /** Kills all replicas, and restarts the data planes from their files. */
  async restartWithoutLeader(): Promise<void> {
    const { world } = this;
    for (const { process } of [...world.replicas, ...world.planes]) process?.kill();
    world.startReplica = () => undefined;
    for (const plane of world.planes) world.startPlane(plane);
    await this.pass(10);
  }
}

describe.each([1, 2, 3])('with seed %i', (seed) => {
  it('every data plane follows each change of a key once it is acknowledged, whenever the leader is killed', async () => {
    const cluster = await Cluster.boot(seed);
    const random = cluster.world.random.fork('keys');
    await cluster.deploy('hook', { access: 'key' });
    await cluster.createKey(0);
    for (let n = 1; n <= 3; n++) {
      expect((await cluster.createKey(n, random.below(30))).laggards).toEqual([]);
      expect(await cluster.statuses('hook', withKey(n))).toEqual([200]);
      expect((await cluster.revokeKey(n - 1, random.below(30))).laggards).toEqual([]);
      expect(await cluster.statuses('hook', withKey(n - 1))).toEqual([401]);
    }
    await cluster.pass(3_000);
    await cluster.until(
      () => new Set(cluster.world.replicas.map(({ controlPlane }) => controlPlane?.stateHash())).size === 1,
    );
    await cluster.createKey(4);
    await cluster.revokeKey(3);
    await cluster.restartWithoutLeader();
    expect(await cluster.statuses('hook', withKey(3))).toEqual([401]);
    expect(await cluster.statuses('hook', withKey(4))).toEqual([200]);
  });
});

it('a data plane that was down during a revocation refuses the key from its first request on', async () => {
  const cluster = await Cluster.boot(4);
  const plane = cluster.world.planes[0] as SimDataPlane;
  await cluster.deploy('hook', { access: 'key' });
  await cluster.createKey(1);
  await cluster.pass(1_000);
  plane.process?.kill();
  await cluster.revokeKey(1);
  cluster.world.startPlane(plane);
  await cluster.pass(1);
  expect(await cluster.call(plane, 'hook', withKey(1))).toBe(401);
});

it('a key does not open a later function of the same name', async () => {
  const cluster = await Cluster.boot(5);
  await cluster.deploy('hook', { access: 'key' });
  await cluster.createKey(1);
  await cluster.mutate((service, requestId) =>
    service.call('deleteFunction', { requestId, name: 'hook', ifGeneration: undefined }, false),
  );
  await cluster.deploy('hook', { access: 'key' });
  expect(await cluster.statuses('hook', withKey(1))).toEqual([401]);
  await cluster.createKey(1);
  expect(await cluster.statuses('hook', withKey(1))).toEqual([200]);
});

it('a function that was just made internal stays so after a restart without a leader', async () => {
  const cluster = await Cluster.boot(6);
  await cluster.deploy('worker', {});
  expect(await cluster.statuses('worker', [])).toEqual([200]);
  await cluster.pass(1_000);
  await cluster.deploy('worker', { access: 'internal' });
  await cluster.restartWithoutLeader();
  const voucher = VOUCHERS.sign('function', 'api', '', cluster.world.planes[0]?.process?.clock.wall() ?? 0);
  expect(await cluster.statuses('worker', [])).toEqual([404]);
  expect(await cluster.statuses('worker', [['x-baton-voucher', voucher]])).toEqual([200]);
});

it('a function that was closed while no table file could be written stays closed after a restart without a leader', async () => {
  const cluster = await Cluster.boot(6);
  await cluster.deploy('worker', {});
  expect(await cluster.statuses('worker', [])).toEqual([200]);
  await cluster.pass(2_000);
  for (const plane of cluster.world.planes) plane.isDiskFull = true;
  expect(await cluster.deploy('worker', { access: 'internal' })).toMatchObject({ laggards: [] });
  await cluster.restartWithoutLeader();
  expect(await cluster.statuses('worker', [])).toEqual([503]);
});

it('a failed write of the table file that restricts no caller leaves the earlier file in use', async () => {
  const cluster = await Cluster.boot(6);
  await cluster.deploy('worker', {});
  expect(await cluster.statuses('worker', [])).toEqual([200]);
  await cluster.pass(2_000);
  for (const plane of cluster.world.planes) plane.isDiskFull = true;
  await cluster.deploy('other', {});
  await cluster.pass(1_000);
  await cluster.restartWithoutLeader();
  expect(await cluster.statuses('worker', [])).toEqual([200]);
});

it('a replaced revision is closed until oldRevisions opens it, also after a restart without a leader', async () => {
  const cluster = await Cluster.boot(6);
  await cluster.deploy('shop', {});
  await cluster.deploy('shop', { env: { V: '2' } });
  expect(await cluster.statuses('shop--1', [])).toEqual([404]);
  await cluster.deploy('shop', { env: { V: '2' }, oldRevisions: 'public' });
  await cluster.deploy('shop', { env: { V: '3' } });
  expect(await cluster.statuses('shop--1', [])).toEqual([200]);
  await cluster.deploy('shop', { env: { V: '3' }, oldRevisions: 'internal' });
  await cluster.restartWithoutLeader();
  expect(await cluster.statuses('shop--1', [])).toEqual([404]);
});

it('an old revision that was just closed stays so after a restart without a leader', async () => {
  const cluster = await Cluster.boot(6);
  await cluster.deploy('shop', { tag: 'first' });
  await cluster.deploy('shop', { env: { V: '2' } });
  expect(await cluster.statuses('shop--1', [])).toEqual([200]);
  await cluster.pass(1_000);
  await cluster.mutate((service, requestId) =>
    service.call(
      'routeFunction',
      { requestId, name: 'shop', ifGeneration: undefined, traffic: {}, tags: { first: 0 } },
      false,
    ),
  );
  await cluster.restartWithoutLeader();
  expect(await cluster.statuses('shop--1', [])).toEqual([404]);
});

it.each([
  ['evenly', [0, 1, 2]],
  ['mostly at one', [0, 0, 0, 0, 0, 0, 1]],
  ['at one alone', [2]],
])('a rate limit holds over all data planes together when requests arrive %s', async (_how, turns) => {
  const cluster = await Cluster.boot(7);
  await cluster.deploy('hook', { rateLimit: '20/s' });
  await cluster.statuses('hook', []);
  await cluster.pass(2_000);
  let admitted = 0;
  for (let i = 0; i < 500; i++) {
    const plane = cluster.world.planes[turns[i % turns.length] ?? 0];
    plane?.front.send('/function/hook', [], ({ status }) => (admitted += Number(status !== 429)));
    await cluster.pass(10);
  }
  // Five seconds and the first burst.
  expect(admitted).toBeGreaterThan(110);
  expect(admitted).toBeLessThan(135);
});

it('a revocation names a data plane that is cut off, because it still accepts the key', async () => {
  const cluster = await Cluster.boot(1);
  const { replicas, planes, network } = cluster.world;
  const cutOff = planes[0]?.id ?? '';
  await cluster.deploy('hook', { access: 'key' });
  await cluster.createKey(0);
  expect(await cluster.statuses('hook', withKey(0))).toEqual([200]);
  for (const { id } of replicas) {
    network.cut(id, cutOff);
    network.cut(cutOff, id);
  }
  await cluster.pass(4_000);
  expect(await cluster.revokeKey(0)).toMatchObject({ laggards: [], silent: [cutOff] });
  expect(await cluster.statuses('hook', withKey(0))).toContain(200);
});
