/** The stage's data plane reports no version of settings, as those of release 8021aab. */
import { expect, it } from 'vitest';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import { dataPlaneId, functionUid } from '../../../src/lib/ids.ts';
import { Stage } from './stage.ts';

const OLD_LEASES_MS = 4_000;
const ROUTES = { routes: ['shop.test'] };

const mayPull = ({ leader, nowMs }: Stage, version?: number): boolean =>
  leader.mayPullEndpoints(dataPlaneId('dp1'), nowMs, version);

it.each([0, 1])(
  'a data plane that cannot enforce new settings is left no sandbox that it knows (concurrency %i)',
  (concurrency) => {
    const stage = new Stage();
    stage.worker('w1');
    stage.run(OLD_LEASES_MS);
    stage.put('shop', 1, { routing: { concurrency } });
    stage.run(500);
    const before = stage.leader.endpointSnapshot();
    expect(before).toMatchObject({ endpoints: { length: 1 }, owners: { length: concurrency } });

    stage.settings('shop', ROUTES);
    stage.run(OLD_LEASES_MS);
    expect(stage.leader.sandboxes().map(({ id }) => id)).not.toContain(before.endpoints[0]?.sandbox);
    // No data plane may own the limited revision, so it gets no sandbox.
    expect(stage.leader.endpointSnapshot()).toMatchObject({
      endpoints: { length: 1 - concurrency },
      owners: [],
    });
  },
);

/** An idle function, whose settings the data plane misses. */
function missedSettings(): Stage {
  const stage = new Stage();
  stage.worker('w1');
  stage.put('shop', 0, { scaling: { max: 1 } });
  stage.run(OLD_LEASES_MS);
  stage.isCutOff = true;
  stage.run(OLD_LEASES_MS);
  stage.settings('shop', ROUTES);
  return stage;
}

it('OD2: it gets no snapshot of the endpoints until it reports the functions', () => {
  const stage = missedSettings();
  expect(mayPull(stage)).toBe(false);
  stage.failover();
  expect(mayPull(stage)).toBe(false);
  stage.isCutOff = false;
  stage.run(100);
  expect(mayPull(stage)).toBe(true);
});

it('OD2: a data plane of this release does not wait', () => {
  expect(mayPull(missedSettings(), CURRENT_VERSION)).toBe(true);
});

it.each([
  ['of release 0.2 waits', {}, false],
  ['of release 0.3 does not wait', { settingsVersion: 7 }, true],
  [
    'does not wait if its index may be waiting for endpoints',
    { unfollowed: Array.from({ length: 2_000 }, (_, at) => functionUid(100 + at)) },
    true,
  ],
])('OD2: a data plane that has just reported an earlier index %s', (_, reported, expected) => {
  const stage = Object.assign(new Stage(), reported);
  stage.put('shop', 0, { scaling: { max: 1 } });
  stage.run(100);
  stage.isCutOff = true;
  stage.settings('shop', ROUTES);
  expect(mayPull(stage)).toBe(expected);
});

it('OD2: an index counts no longer when its process may have restarted', () => {
  const stage = missedSettings();
  stage.isCutOff = false;
  stage.run(100);
  stage.isCutOff = true;
  stage.run(500);
  expect(mayPull(stage)).toBe(false);
});

function skippedNumbers(stage: Stage, before = 0): number {
  return stage.leader.endpointSeq - (stage.batches.length - before);
}

it('OD3: a gap precedes the next endpoint after such settings, although no sandbox was replaced', () => {
  const stage = missedSettings();
  stage.put('shop', 1);
  stage.run(500);
  expect(stage.published).toHaveLength(1);
  expect(skippedNumbers(stage)).toBe(1);
});

it('without settings for data planes, a new leader leaves no gap and refuses no pull', () => {
  const stage = new Stage();
  stage.worker('w1');
  stage.put('shop', 1);
  stage.run(OLD_LEASES_MS);
  stage.isCutOff = true;
  const before = stage.batches.length;
  stage.failover();
  stage.run(500);
  expect(stage.leader.endpointSnapshot().endpoints).toHaveLength(1);
  expect(skippedNumbers(stage, before)).toBe(0);
  expect(mayPull(stage)).toBe(true);
});
