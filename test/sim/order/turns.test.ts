/** No command waits for the trial of an earlier one, whichever kind the two are. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain } from '../../../src/lib/errors.ts';
import { CallCluster } from '../calls/cluster.ts';
import { ARTIFACT } from '../clients.ts';
import { mostInstances } from '../instances.ts';
import type { SimReply } from '../sim-sandboxes.ts';

const name = 'shop';
/** A version or a secret with the value `slow` takes this long to start. */
const SLOW_MS = 30_000;
const SOON_MS = 4_000;

class Cluster extends CallCluster {
  readonly #keys: object;
  #ids = 0;

  constructor(keys: object) {
    super(1, { replicas: 1, workers: 1, dataPlanes: 1, lyingDisks: false });
    this.#keys = keys;
    const { sandboxes } = this.world;
    sandboxes.failedLoad = (_name, _worker, { spec, secrets = [] }) => {
      const values = [...spec.env, ...secrets].map(({ value }) => Buffer.from(value).toString());
      sandboxes.loadMs = values.includes('slow') ? SLOW_MS : 0;
      return undefined;
    };
  }

  /** @param isOrdered it comes from the command line, and not from the HTTP API */
  async command(method: UnaryMethod, fields: object, isOrdered = true): Promise<string> {
    const order = isOrdered ? await this.api('beginCommand', {}) : {};
    const request = { name, requestId: `0-command${++this.#ids}`, ...order, ...fields };
    const service = this.world.leader()?.service ?? expect.fail('no leader');
    return service.call(method, request as never, false).then(() => 'done', explain);
  }

  put(VERSION: string, { isOrdered = true, trial = true, keys = {} } = {}): Promise<string> {
    const document = { name, artifact: ARTIFACT, entry: 'index.mjs', env: { VERSION } };
    const written = writtenToWire({ ...document, min: 1, startTimeoutMs: 120_000, ...this.#keys, ...keys });
    return this.command('putFunction', { function: written, trial }, isOrdered);
  }

  secret(key: string, value: string, { isOrdered = true, trial = true } = {}): Promise<string> {
    const secrets = [{ key, asFile: false, value: Buffer.from(value) }];
    return this.command('setSecrets', { secrets, stage: false, trial }, isOrdered);
  }

  /** Begins the later command during the trial of the earlier one. @returns the result of the earlier one */
  async overlap(earlier: Promise<string>, later: () => Promise<string>): Promise<string> {
    await this.sleep(3_000);
    const sinceMs = this.world.nowMs;
    expect(await later()).toBe('done');
    expect(this.world.nowMs - sinceMs).toBeLessThan(SOON_MS);
    return earlier;
  }

  /** The one sandbox that is left after the rollout. */
  async served(): Promise<SimReply> {
    const { served } = this.world.sandboxes;
    await this.sleep(SLOW_MS + SOON_MS);
    expect(served.size).toBe(1);
    return JSON.parse([...served.values()][0]?.body ?? '') as SimReply;
  }
}

async function play(keys: object, script: (cluster: Cluster) => Promise<void>): Promise<void> {
  const most = mostInstances();
  const cluster = new Cluster(keys);
  await cluster.run(async () => {
    await cluster.sleep(4_000);
    expect([await cluster.put('first'), await cluster.put('second')]).toEqual(['done', 'done']);
    await cluster.served();
    await script(cluster);
  });
  expect(cluster.world.violations).toEqual([]);
  if (!('stopFirst' in keys)) return;
  expect(most()).toBe(1);
}

afterEach(() => void vi.restoreAllMocks());

describe.each([
  ['stopFirst', { stopFirst: true }],
  ['room for two sandboxes', { resources: { memoryMiB: 28_000 } }],
])('with %s', (_title, keys) => {
  it.each<[string, (cluster: Cluster) => Promise<string>]>([
    ['a deployment', (cluster) => cluster.put('fix')],
    ['a deployment through the API', (cluster) => cluster.put('fix', { isOrdered: false })],
    ['a deployment without a trial', (cluster) => cluster.put('fix', { trial: false })],
    ['a rollback', (cluster) => cluster.command('rollbackFunction', {})],
    ['a restart', (cluster) => cluster.command('restartFunction', {})],
    ['a secret', (cluster) => cluster.secret('A', 'new')],
    ['a secret without a trial', (cluster) => cluster.secret('A', 'new', { trial: false })],
  ])('%s does not wait for a trial from the API, which is applied afterwards', (_kind, later) =>
    play(keys, async (cluster) => {
      const earlier = cluster.put('slow', { isOrdered: false });
      expect(await cluster.overlap(earlier, () => later(cluster))).toBe('done');
      expect(await cluster.served()).toMatchObject({ version: 'slow' });
    }),
  );

  it('a deployment that has given way to a secret starts once more, with that secret', () =>
    play(keys, async (cluster) => {
      expect(await cluster.overlap(cluster.put('slow'), () => cluster.secret('A', 'new'))).toBe('done');
      expect(await cluster.served()).toMatchObject({ version: 'slow', secrets: { A: 'new' } });
    }));

  it('a secret that has given way to a deployment reaches its code', () =>
    play(keys, async (cluster) => {
      expect(await cluster.overlap(cluster.secret('A', 'slow'), () => cluster.put('fix'))).toBe('done');
      expect(await cluster.served()).toMatchObject({ version: 'fix', secrets: { A: 'slow' } });
    }));

  it('a secret that has given way to another one is stored too', () =>
    play(keys, async (cluster) => {
      expect(await cluster.overlap(cluster.secret('A', 'slow'), () => cluster.secret('B', 'b'))).toBe('done');
      expect((await cluster.served()).secrets).toEqual({ A: 'slow', B: 'b' });
    }));

  it.each([
    [true, 'overtaken by a later change of A', 'new'],
    [false, 'done', 'slow'],
  ])('only the API then replaces a later value of the same secret (%s: %s)', (isOrdered, result, A) =>
    play(keys, async (cluster) => {
      const earlier = cluster.secret('A', 'slow', { isOrdered });
      expect(await cluster.overlap(earlier, () => cluster.secret('A', 'new'))).toContain(result);
      expect((await cluster.served()).secrets).toEqual({ A });
    }),
  );

  it.each<[string, (cluster: Cluster) => Promise<string>]>([
    ['an unchanged deployment', (cluster) => cluster.put('second')],
    ['an edit of access', (cluster) => cluster.put('second', { keys: { access: 'key' } })],
    ['an unchanged secret', (cluster) => cluster.secret('A', 'same')],
  ])('%s neither waits for an earlier trial nor stops it', (_kind, later) =>
    play(keys, async (cluster) => {
      await cluster.secret('A', 'same');
      const { started } = cluster.world.sandboxes;
      await cluster.served();
      const count = started.size;
      const earlier = cluster.put('slow', { isOrdered: false });
      const starts = cluster.sleep(SLOW_MS - 1_000).then(() => started.size - count);
      expect([await cluster.overlap(earlier, () => later(cluster)), await starts]).toEqual(['done', 1]);
    }),
  );
});
