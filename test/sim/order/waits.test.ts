/** A command waits for a handover for as long as that lasts, and a secret for the result of its start. */
import { expect, it } from 'vitest';
import type { UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain } from '../../../src/lib/errors.ts';
import { CallCluster } from '../calls/cluster.ts';
import { ARTIFACT } from '../clients.ts';
import type { SimReply } from '../sim-sandboxes.ts';

/** Longer than every wait of a command on the leader. */
const JOB_MS = 100_000;

class Cluster extends CallCluster {
  #ids = 0;

  constructor(workers = 1) {
    super(1, { replicas: 1, workers, dataPlanes: 1, startMs: 300, lyingDisks: false });
  }

  command(method: UnaryMethod, fields: object = {}): Promise<string> {
    const request = { name: 'shop', requestId: `0-command${++this.#ids}`, ...fields };
    const service = this.world.leader()?.service ?? expect.fail('no leader');
    return service.call(method, request as never, false).then(() => 'done', explain);
  }

  put(VERSION: string, trial = true, keys: object = {}): Promise<string> {
    const code = { name: 'shop', artifact: ARTIFACT, entry: 'index.mjs', env: { VERSION } };
    const document = { ...code, stopFirst: true, min: 1, timeoutMs: 600_000, ...keys };
    return this.command('putFunction', { function: writtenToWire(document), trial });
  }

  secret(trial = true, name = 'shop'): Promise<string> {
    const secrets = [{ key: 'A', asFile: false, value: Buffer.from(`${++this.#ids}`) }];
    return this.command('setSecrets', { name, secrets, stage: false, trial });
  }

  /** Runs the script while the second revision works on a queued call. */
  async duringJob(script: () => Promise<void>): Promise<void> {
    await this.run(async () => {
      await this.sleep(4_000);
      expect([await this.put('first'), await this.put('second')]).toEqual(['done', 'done']);
      await this.submit('shop', { plan: [{ takesMs: JOB_MS }] });
      await this.until('the job', () => this.arrivals.length > 0);
      await script();
    });
    expect(this.world.violations).toEqual([]);
  }

  get served(): SimReply[] {
    return [...this.world.sandboxes.served.values()].map(({ body }) => JSON.parse(body) as SimReply);
  }
}

it.each<[string, (cluster: Cluster) => Promise<string>, string]>([
  ['a deployment', (one) => one.put('third', true, { timeoutMs: 1_000 }), 'third'],
  ['a deployment without a trial', (one) => one.put('third', false), 'third'],
  ['a rollback', (one) => one.command('rollbackFunction'), 'first'],
  ['a change of traffic', (one) => one.command('routeFunction', { traffic: { 1: 100 }, tags: {} }), 'first'],
  ['a restart', (one) => one.command('restartFunction'), 'second'],
  ['a secret', (one) => one.secret(), 'second'],
  ['a secret without a trial', (one) => one.secret(false), 'second'],
])('%s returns when the next sandbox has started', async (_kind, command, version) => {
  const cluster = new Cluster();
  await cluster.duringJob(async () => {
    const { started } = cluster.world.sandboxes;
    const count = started.size;
    expect(await command(cluster)).toBe('done');
    expect(cluster.served).toMatchObject([{ version }]);
    await cluster.sleep(5_000);
    expect(started.size - count).toBe(1);
  });
});

it('commands that begin during a handover take their turns after it', async () => {
  const cluster = new Cluster();
  await cluster.duringJob(async () => {
    const first = cluster.secret();
    await cluster.sleep(1_000);
    const results = await Promise.all([first, cluster.put('third'), cluster.command('restartFunction')]);
    expect(results).toEqual(['done', 'done', 'done']);
    expect(cluster.served).toMatchObject([
      { version: 'third', secrets: { A: expect.any(String) as string } },
    ]);
  });
});

it('a drain names the work that it waits for, and a sandbox that was killed', async () => {
  const cluster = new Cluster(2);
  await cluster.duringJob(async () => {
    cluster.world.sandboxes.drainMs = Number.MAX_SAFE_INTEGER;
    const worker = [...cluster.world.sandboxes.served.values()][0]?.process.id ?? '';
    await cluster.api('drainWorker', { worker });
    await cluster.sleep(5_000);
    expect(await cluster.api('getDrain', { worker })).toMatchObject({
      waiting: [expect.stringMatching(/^shop: waiting for a queued call/)],
      killed: [],
    });
    await cluster.sleep(JOB_MS + 30_000);
    expect(await cluster.api('getDrain', { worker })).toMatchObject({
      phase: 'drained',
      killed: [expect.stringMatching(/^shop: warning: sandbox \S+ was killed: .*SIGTERM.*queueTimeout/)],
    });
  });
});

it.each([0, 5, 20, 100])('two secrets in a full quota both start, %i ms apart', async (apartMs) => {
  const cluster = new Cluster();
  await cluster.run(async () => {
    await cluster.sleep(4_000);
    await cluster.setQuota('shop', { sandboxes: 2 });
    expect(await cluster.put('first')).toBe('done');
    expect(await cluster.put('first', true, { name: 'shop-b', stopFirst: false })).toBe('done');
    for (let round = 0; round < 3; round++) {
      await cluster.sleep(3_000);
      const neighbour = cluster.secret(true, 'shop-b');
      await cluster.sleep(apartMs);
      expect(await Promise.all([neighbour, cluster.secret()])).toEqual(['done', 'done']);
    }
  });
});
