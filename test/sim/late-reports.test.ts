/** A new leader concludes nothing from the report of a worker that may still come. */
import { expect, it, vi } from 'vitest';
import type { RequestOf, ReplyOf, UnaryMethod } from '../../src/api/methods/types.ts';
import { problemsOf } from '../../src/api/resources/problems/health.ts';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { LeaderViews } from '../../src/core/leader/leader-views.ts';
import { mainRevision } from '../../src/core/model/function.ts';
import { assert } from '../../src/lib/assert.ts';
import { functionName } from '../../src/lib/ids.ts';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';

const SHOP = { volumes: ['uploads:media'] };
const SPACE = { freeBytes: 2 ** 30, totalBytes: 2 ** 31 };
const UPLOADS = {
  name: 'uploads',
  path: '/uploads',
  allowed: ['shop*'],
  id: 'original',
  fault: '',
  ...SPACE,
};
/** The time after the election at which a late worker's reports get through. */
const LATE_MS = 1_700;

let cluster: CallCluster;
let mutations = 0;

/** Makes one attempt, as a caller of the HTTP API does. */
function once<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
  const service = cluster.world.leader()?.service;
  assert(service !== undefined, 'there is a leader');
  return service.call(method, request, false);
}

const deployment = (name: string, keys: Partial<WrittenDocument> = {}, trial = true) => ({
  function: writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', ...keys }),
  trial,
  requestId: `0-late${++mutations}`,
  ifGeneration: undefined,
});

/** Kills the leader, and returns at the start of the next term, in which these workers report late. */
async function failOver(late: readonly string[], lateMs = LATE_MS): Promise<void> {
  const { world } = cluster;
  const old = world.leader();
  old?.process?.kill();
  for (const worker of late) for (const { id } of world.replicas) world.network.cut(worker, id);
  while (world.leader() === undefined || world.leader() === old) await cluster.sleep(5);
  void cluster.sleep(lateMs).then(() => world.network.heal());
}

/** Worker w2 has the volume, and shop is deployed without a sandbox. */
async function play(script: () => Promise<void>): Promise<void> {
  cluster = new CallCluster(1, { lyingDisks: false });
  await cluster.run(async () => {
    cluster.world.volumes.set('w2', [UPLOADS]);
    await cluster.sleep(6_000);
    await cluster.deploy('shop', { ...SHOP, initial: 0, queueTimeoutMs: 1_200 });
    await cluster.sleep(3_000);
    await script();
  });
  expect(cluster.world.violations).toEqual([]);
}

it('a deployment and its check wait for the worker with the volume', () =>
  play(async () => {
    await failOver(['w2']);
    const [, inherited, added] = await Promise.all([
      once('checkFunction', { deployments: [deployment('shop-plan', SHOP)] }),
      once('putFunction', deployment('shop')),
      once('putFunction', deployment('shop-new', SHOP)),
    ]);
    expect([inherited.trialSkipped, added.trialSkipped]).toEqual(['', '']);
  }));

it('a volume that no worker has is refused after the wait', () =>
  play(async () => {
    await failOver(['w2']);
    await expect(once('putFunction', deployment('other', SHOP))).rejects.toMatchObject({
      code: 'trial-failed',
      message: expect.stringContaining('not offered'),
    });
  }));

it('a deployment without a trial is bound to the data of a late worker', () =>
  play(async () => {
    await failOver(['w2']);
    await once('putFunction', deployment('shop-new', SHOP, false));
    const record = (await cluster.world.leader()?.controlPlane?.read())?.get(functionName('shop-new'));
    expect(record && mainRevision(record).spec.sandbox.volumeIds).toBe('uploads:original');
  }));

it('a deployment that has waited does not undo a later command', () =>
  play(async () => {
    await failOver(['w2']);
    const earlier = once('putFunction', deployment('shop', { env: { VERSION: 'earlier' } }, false));
    const next = deployment('shop', { volumes: [], env: { VERSION: 'later' } }, false);
    const later = cluster.sleep(500).then(() => once('putFunction', next));
    await Promise.all([expect(earlier).rejects.toMatchObject({ code: 'conflict' }), later]);
    expect((await once('getFunction', { name: 'shop' })).spec?.env).toEqual({ VERSION: 'later' });
  }));

it('a trial is not skipped, and a function that fits no worker is refused', () =>
  play(async () => {
    await failOver(['w1', 'w2']);
    const unfit = once('putFunction', deployment('unfit', { selector: { zone: 'none' } }));
    const [{ trialSkipped }] = await Promise.all([
      once('putFunction', deployment('plain')),
      expect(unfit).rejects.toThrow('cannot run in this cluster'),
    ]);
    expect(trialSkipped).toBe('');
  }));

it('a trial on a worker that has reported does not wait for the others', () =>
  play(async () => {
    await failOver(['w2']);
    await cluster.until('a report', async () => (await once('getStatus', {})).workers.length > 0);
    await once('putFunction', deployment('plain'));
    expect((await once('getStatus', {})).reconstruction?.phase).not.toBe('reconciled');
  }));

it('the check of a restore does not warn of the volume of a late worker', () =>
  play(async () => {
    const entries = [...((await cluster.world.leader()?.controlPlane?.read())?.backup() ?? [])];
    const entry = entries.find(({ kind }) => kind === 'restore-revision');
    assert(entry !== undefined, 'the backup has the function');
    await failOver(['w2']);
    expect(await cluster.world.leader()?.controlPlane?.backups.check(entry)).toEqual([]);
  }));

it('lists and a cordon wait for a late worker', () =>
  play(async () => {
    await failOver(['w2']);
    const [{ rows }] = await Promise.all([
      once('listWorkers', {}),
      once('setCordon', { worker: 'w2', on: true }),
    ]);
    expect(rows.map(({ id }) => id)).toEqual(['w1', 'w2']);
  }));

it('a list waits no longer than for the workers that the cluster has recorded', () =>
  play(async () => {
    // Only workers with real sandboxes are recorded.
    const leader = cluster.world.leader()?.controlPlane?.leading();
    const heard = leader?.heardProcesses().map((one) => ({ ...one, hasLogs: true })) ?? [];
    const spy = vi.spyOn(LeaderViews.prototype, 'heardProcesses').mockReturnValue(heard);
    await cluster.sleep(3_000);
    spy.mockRestore();
    await failOver(['w2'], 500);
    expect((await once('listWorkers', {})).rows).toHaveLength(2);
    expect((await once('getStatus', {})).reconstruction?.phase).not.toBe('reconciled');
  }));

it.each([[['w2']], [['w1', 'w2']]])('no view blames a volume, a function or the late workers %j', (late) =>
  play(async () => {
    await failOver(late);
    const { status, text } = await cluster.send('/function/shop');
    expect([status, text]).toEqual([503, expect.not.stringContaining('volume')]);
    const problems = problemsOf(await once('getStatus', {}), undefined, { events: [], nowMs: 0 });
    const kinds = problems.map(({ kind }) => kind);
    expect(kinds).toContain('reconstruction');
    expect(kinds.filter((kind) => /volume|function|capacity|worker/.test(kind))).toEqual([]);
    const query = { after: 0, afterTerm: 0, kinds: ['no-capacity'], function: '' };
    const views = [await once('getFunction', { name: 'shop' }), await once('listEvents', query)];
    expect(JSON.stringify(views)).not.toContain('no worker has capacity');
  }),
);
