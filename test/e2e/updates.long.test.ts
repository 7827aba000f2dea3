/**
 * Deployments, rollbacks and traffic changes under load: no failed request, no old answer; a revision that
 * does not start harms nobody.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { measureSplit } from '../../bench/split/measure.ts';
import { VersionedFunction } from '../../bench/updates/function.ts';
import { updatesRow } from '../../bench/updates/result.ts';
import { runUpdates } from '../../bench/updates/run.ts';
import { http, TestCluster } from './harness.ts';

describe('a function under load', () => {
  const cluster = new TestCluster();
  const functions: VersionedFunction[] = [];

  function named(name: string): VersionedFunction {
    const fn = new VersionedFunction(cluster.view, name);
    functions.push(fn);
    return fn;
  }

  const answersOf = async ({ name }: VersionedFunction): Promise<string[]> =>
    Promise.all(cluster.view.dataPlanes.map(async ({ url }) => (await http(`${url}/function/${name}`)).body));

  beforeAll(async () => {
    await cluster.up();
  });
  afterAll(async () => {
    for (const fn of functions) fn.close();
    await cluster.close();
  });

  it(
    'is deployed, rolled back and split without a failed request or an old answer',
    { timeout: 90_000 },
    async () => {
      const fn = named('updated');
      await fn.deploy();
      await fn.deploy();
      const changes = { deployment: 4, traffic: 4, rollback: 2 };
      const run = await runUpdates(fn, { perSecond: 60, requests: 300, changes, seed: 'e2e' });
      expect(updatesRow([run], fn.expected)).toMatchObject({
        ...{ changes: 10, failed: 0, stale: 0, problems: [] },
      });
    },
  );

  it.each([
    ['both are warm', false],
    ['the smaller one is at zero', true],
  ])('is answered by two revisions 90 to 10 where %s', async (_where, fromZero) => {
    const requests = 900;
    const fn = named(fromZero ? 'from-zero' : 'warm');
    const row = await measureSplit(fn, { fromZero, percent: 10, requests, perSecond: 300, seed: 'e2e' });
    expect(row).toMatchObject({ requests, failed: 0, stale: 0 });
    // Five standard deviations of the binomial distribution: one run in a million is outside.
    const within = 5 * 100 * Math.sqrt((0.1 * 0.9) / requests);
    expect(Math.abs(row.percent - 10)).toBeLessThan(within);
  });

  it('is rolled back within a second where the revision before is warm', async () => {
    const fn = named('back');
    await fn.deploy({ tag: 'stable' });
    const good = fn.textOf(1);
    await fn.deploy();
    expect(await answersOf(fn)).toEqual([fn.textOf(2), fn.textOf(2)]);
    const tookMs: number[] = [];
    for (let round = 0; round < 3; round++) {
      const beganMs = performance.now();
      expect(await fn.rollback()).toMatchObject({ traffic: { 1: 100 }, laggards: [] });
      tookMs.push(performance.now() - beganMs);
      expect(await answersOf(fn)).toEqual([good, good]);
      await fn.route({ 2: 100 });
    }
    // Of a machine that others use, the least says what it takes.
    expect(Math.min(...tookMs)).toBeLessThan(1_000);
  });

  it('goes on with what serves when the next module throws, tried or not', async () => {
    const fn = named('steady');
    await fn.deploy();
    const good = fn.textOf(1);
    const { digest, entry } = await cluster.upload(`throw new Error('no such luck');`);
    const broken = { name: fn.name, artifact: digest, entry };
    const put = (trial: boolean): ReturnType<typeof fn.client.putFunction> =>
      fn.client.putFunction(broken, { ifGeneration: undefined, trial });
    await expect(put(true)).rejects.toMatchObject({
      code: 'trial-failed',
      fields: { log: expect.stringContaining('no such luck') as string },
    });
    expect(await fn.client.call('getFunction', { name: fn.name })).toMatchObject({ generation: 1 });
    expect(await answersOf(fn)).toEqual([good, good]);
    await expect(put(false)).rejects.toThrow(
      'the change is stored, but revision 2 does not start, and revision 1 still serves',
    );
    expect((await fn.client.call('getFunction', { name: fn.name })).traffic).toEqual({ 2: 100 });
    expect(await answersOf(fn)).toEqual([good, good]);
    expect(await fn.rollback()).toMatchObject({ traffic: { 1: 100 }, laggards: [] });
    expect(await answersOf(fn)).toEqual([good, good]);
  });
});
