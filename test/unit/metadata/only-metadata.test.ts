/**
 * The specification of the rule that only metadata is replicated (src/core/metadata/tables.ts): Raft's log
 * grows with deployments, but not with requests or sandboxes. The test runs the production roles in the
 * simulator. The other files of this folder specify the metadata itself, beginning with
 * metadata-state.test.ts.
 */
import { expect, it } from 'vitest';
import { CallCluster } from '../../sim/calls/cluster.ts';

const SCALES_TO_ZERO = { min: 0, concurrency: 1, stableWindowMs: 1_000, scaleToZeroGraceMs: 1_000 };

it('a deployment adds to the Raft log, but requests, cold starts and scale-downs add nothing', async () => {
  const cluster = new CallCluster(1, { lyingDisks: false, startMs: 10 });
  const { world } = cluster;
  const lastIndex = (): number => world.leader()?.controlPlane?.raft().lastIndex ?? Number.NaN;

  async function serveBurst(): Promise<void> {
    const send = (): Promise<{ status: number }> =>
      cluster.send('/function/shop', { plan: [{ takesMs: 500 }] });
    const responses = await Promise.all(Array.from({ length: 10 }, send));
    expect(responses.filter(({ status }) => status !== 200)).toEqual([]);
    await cluster.until('a scale of zero', () => world.sandboxes.served.size === 0);
  }

  await cluster.run(async () => {
    await cluster.until(
      'the end of reconstruction',
      () => world.leader()?.controlPlane?.term().phase === 'reconciled',
    );
    const empty = lastIndex();
    await cluster.deploy('shop', SCALES_TO_ZERO);
    expect(lastIndex()).toBeGreaterThan(empty);
    // Meanwhile the leader stores the names of the cluster's processes, which are metadata too.
    await cluster.sleep(10_000);
    const [deployed, started] = [lastIndex(), world.sandboxes.started.size];
    await serveBurst();
    await serveBurst();
    expect(world.sandboxes.started.size).toBeGreaterThan(started + 2);
    expect(lastIndex()).toBe(deployed);
  });
});
