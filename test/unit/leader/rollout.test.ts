/** New routes of a function: what they mean for the revision that gets its traffic (RO1 to RO4). */
import { describe, expect, it } from 'vitest';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import type { DataPlaneReport } from '../../../src/core/model/messages/data-plane-report.ts';
import { dataPlaneId } from '../../../src/lib/ids.ts';
import type { RevisionId } from '../../../src/lib/ids.ts';
import { NEXT, ROOMY, scales, serving } from './serving.ts';
import { Stage } from './stage.ts';

/** Of a second data plane, which holds all endpoints. */
const report = (more: Pick<DataPlaneReport, 'seq' | 'specIndex'>): DataPlaneReport => ({
  kind: 'report',
  incarnation: { ms: 1, nonce: 1 },
  natsServer: '',
  caller: 'http://dp2',
  peer: 'dp2:1',
  fence: { epoch: 1, term: 1 },
  endpointSeq: 1_000_000,
  loads: [],
  withdrawing: [],
  refused: [],
  failing: 0,
  quarantined: [],
  owned: [],
  unfollowed: [],
  times: [],
  ...more,
});

describe('a new revision', () => {
  it('begins with as many sandboxes as served, and data planes hear of all of them at once', () => {
    const stage = serving(3);
    stage.batches.length = 0;
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 0, { ...NEXT, scaling: { min: 0, max: 0 } });
    stage.run(100);
    expect(scales(stage)).toEqual({ 1: 3, 2: 3 });
    expect(stage.batches).toEqual([['put', 'put', 'put']]);
  });

  it('is not known to data planes while some of the sandboxes that it begins with are starting', () => {
    const stage = serving(3);
    const [w1] = stage.workers.values();
    if (w1 === undefined) throw new Error('there is a worker');
    w1.starts = 'never';
    stage.batches.length = 0;
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 0, { ...NEXT, scaling: { min: 0, max: 0 } });
    stage.run(100);
    const starting = [...w1.core.sandboxes.values()].filter(({ state }) => state === 'starting');
    for (const [n, { id }] of starting.entries()) {
      expect([n, stage.batches]).toEqual([n, []]);
      w1.core.onStarted(id, { address: `unix:/${id}`, pid: 1, stages: [] });
      stage.run(100);
    }
    expect(stage.batches).toEqual([['put', 'put', 'put']]);
  });

  it('leaves what served alone until every data plane follows', () => {
    const stage = serving(2);
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 2, NEXT);
    stage.run(300_000);
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
    stage.unfollowed = [];
    stage.run(100);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('replaces the previous one only when its routes are settled', () => {
    const stage = serving(2);
    stage.clusterVersion = CURRENT_VERSION;
    stage.put('hello', 2, NEXT);
    stage.run(10_000);
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
    stage.settleRoutes('hello');
    stage.run(100);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('leaves what served alone while one of two data planes does not know the new routes', () => {
    const stage = serving(2);
    let seq = 0;
    const late = (specIndex: number): void =>
      stage.leader.dataPlaneMessage(dataPlaneId('dp2'), report({ seq: ++seq, specIndex }), stage.nowMs);
    const before = stage.record('hello').specIndex;
    late(before);
    stage.put('hello', 2, NEXT);
    for (let n = 0; n < 20; n++) {
      stage.run(500);
      late(before);
    }
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
    late(stage.record('hello').specIndex);
    stage.run(100);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('is begun by the next leader where the last one ended before it did', () => {
    const stage = serving(2);
    for (const worker of stage.workers.values()) worker.starts = 'never';
    const { uid } = stage.record('hello');
    stage.unfollowed = [uid];
    stage.put('hello', 0, { ...NEXT, scaling: { min: 0, max: 0 } });
    for (const { core } of stage.workers.values())
      for (const { id, state } of [...core.sandboxes.values()])
        if (state === 'starting') core.onGone(id, 'lost', '');
    for (const worker of stage.workers.values()) worker.starts = 'at once';
    stage.failover();
    stage.reconstructed();
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
  });

  it('that starts nowhere leaves what served alone', () => {
    const stage = serving(1);
    for (const worker of stage.workers.values()) worker.starts = 'in vain';
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 1, NEXT);
    stage.run(300_000);
    expect(stage.leader.sandboxes().filter(({ state }) => state === 'ready')).toMatchObject([{ number: 1 }]);
  });

  it('takes its trial for its first sandbox, so that a deployment adds none', () => {
    const stage = serving(1);
    for (let n = 2; n <= 10; n++) {
      const parts = { sandbox: { entry: `${n}.js` } };
      const { spec } = new Stage().put('hello', 1, parts);
      stage.try('hello', spec);
      stage.run(50);
      stage.put('hello', 1, parts);
      stage.run(50);
      expect(scales(stage)).toEqual({ [n]: 1 });
    }
    expect(stage.commands.filter((command) => command.includes('create'))).toHaveLength(10);
  });

  it('with a tenth of the traffic begins with a tenth of the sandboxes', () => {
    const stage = serving(20);
    stage.put('hello', 0, { ...NEXT, scaling: { min: 0, max: 0 } }, 10);
    stage.run(500);
    expect(scales(stage)).toEqual({ 1: 20, 2: 2 });
  });

  it('begins with no more sandboxes, however often traffic was split and given back before', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1', ROOMY);
    const free = { scaling: { min: 0, max: 0, initial: 3, stableWindowMs: 600_000 } };
    stage.put('hello', 0, free);
    stage.run(500);
    for (let n = 2; n <= 9; n++) {
      stage.put('hello', 0, { ...free, sandbox: { entry: `${n}.js` } });
      stage.run(500);
      expect(scales(stage)).toEqual({ [n]: 3 });
      stage.route('hello', { [n]: 60, [n - 1]: 40 });
      stage.run(500);
      expect(scales(stage)).toEqual({ [n]: 3, [n - 1]: 2 });
    }
  });

  it('keeps them until it was watched for a whole stable window, however old the leader is', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1', ROOMY);
    const free = { scaling: { min: 0, max: 0, initial: 3, stableWindowMs: 60_000 } };
    const busy = (revision: RevisionId, inFlight: number): void => {
      stage.loads = [{ revision, inFlight, queued: 0 }];
    };
    busy(stage.put('hello', 0, free).revision, 3);
    stage.run(200_000);
    busy(stage.put('hello', 0, { ...free, ...NEXT }).revision, 1);
    stage.run(50_000);
    expect(scales(stage)).toEqual({ 2: 3 });
    stage.run(30_000);
    expect(scales(stage)).toEqual({ 2: 1 });
  });

  it('starts nothing where nothing served', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1');
    stage.put('hello', 0, { scaling: { max: 0 } });
    stage.run(1_000);
    stage.put('hello', 0, { ...NEXT, scaling: { max: 0 } });
    stage.run(1_000);
    expect(scales(stage)).toEqual({});
  });

  it('gets room from what it replaces where there is none beside that', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1', { capacity: { sandboxes: 2 } });
    stage.put('hello', 2);
    stage.run(500);
    const { uid } = stage.record('hello');
    stage.unfollowed = [uid];
    stage.put('hello', 2, NEXT);
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 1, 2: 1 });
    stage.unfollowed = [];
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('gets the room of an older revision, and not that of the last sandbox of the settled routes', () => {
    const stage = new Stage().reconstructed();
    stage.clusterVersion = CURRENT_VERSION;
    stage.worker('w1', { capacity: { sandboxes: 2 } });
    stage.put('hello', 1);
    stage.run(500);
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 1, NEXT);
    stage.run(1_000);
    stage.settleRoutes('hello');
    stage.put('hello', 1, { sandbox: { entry: 'third.js' } });
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 2: 1, 3: 1 });
  });

  it('that has no room for as many as served is scaled by its load all the same', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1', { capacity: { cpuMillis: 100_000, memoryMiB: 2_000, sandboxes: 100 } });
    const free = { min: 0, max: 0, stableWindowMs: 60_000 };
    const resources = { cpuMillis: 100, memoryMiB: 100 };
    stage.put('hello', 0, { sandbox: { resources }, scaling: { ...free, initial: 20 } });
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 20 });
    const larger = { ...resources, memoryMiB: 160 };
    stage.put('hello', 0, { sandbox: { resources: larger }, scaling: free });
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 2: 12 });
    stage.run(200_000);
    expect(scales(stage)).toEqual({});
  });

  it('never gets the room of the last sandbox that serves: it may not start', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1', { capacity: { sandboxes: 1 } });
    stage.put('hello', 1);
    stage.run(500);
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 1, NEXT);
    stage.run(60_000);
    expect(scales(stage)).toEqual({ 1: 1 });
    stage.worker('w2');
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 1, 2: 1 });
  });

  it.each([
    ['no worker matches its selector', { scaling: { selector: [{ name: 'disk', value: 'ssd' }] } }, false],
    ['it is larger than any worker', { sandbox: { resources: { cpuMillis: 200_000, memoryMiB: 1 } } }, false],
    ['all workers are cordoned', NEXT, true],
  ])('takes no room from what serves where that gives it none: %s', (_why, parts, isCordoned) => {
    const stage = serving(3);
    stage.cordon('w1', isCordoned);
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 3, parts);
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 1: 3 });
  });

  it('begins with no more after each change of the leader', () => {
    const stage = serving(4);
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 0, { ...NEXT, scaling: { min: 0, max: 0 } });
    for (let n = 0; n < 3; n++) {
      stage.run(5_000);
      stage.failover();
    }
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 1: 4, 2: 4 });
  });

  it('leaves what served alone while no data plane is heard', () => {
    const stage = serving(2);
    stage.isCutOff = true;
    stage.run(5_000);
    stage.put('hello', 2, NEXT);
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 1: 2, 2: 2 });
    stage.isCutOff = false;
    stage.run(100);
    expect(scales(stage)).toEqual({ 2: 2 });
  });

  it('that is replaced before any data plane heard of it leaves its room to the next', () => {
    const stage = new Stage().reconstructed();
    const { core } = stage.worker('w1', { capacity: { sandboxes: 2 } });
    stage.put('hello', 1);
    stage.run(1_000);
    const served = [...core.sandboxes.keys()];
    stage.unfollowed = [stage.record('hello').uid];
    for (const worker of stage.workers.values()) worker.starts = 'never';
    stage.put('hello', 1, NEXT);
    stage.put('hello', 1, { sandbox: { entry: 'last.js' } });
    stage.run(1_000);
    expect(scales(stage)).toEqual({ 1: 1, 3: 1 });
    expect([...core.sandboxes.keys()]).toContain(served[0]);
  });

  it('that does not start leaves what served alone, though data planes follow', () => {
    const stage = serving(2);
    for (const worker of stage.workers.values()) worker.starts = 'in vain';
    stage.put('hello', 2, NEXT);
    stage.run(5_000);
    expect(scales(stage)[1]).toBe(2);
    const before = stage.commands.length;
    stage.route('hello', { 1: 100 });
    stage.run(5_000);
    expect(scales(stage)).toEqual({ 1: 2 });
    expect(stage.commands.slice(before)).toEqual([]);
  });

  it('that does not start pushes nothing out that serves, however often it is deployed', () => {
    const stage = serving(1);
    for (const worker of stage.workers.values()) worker.starts = 'in vain';
    stage.unfollowed = [stage.record('hello').uid];
    for (let n = 2; n <= 12; n++) {
      stage.put('hello', 1, { sandbox: { entry: `${n}.js` } });
      stage.run(100);
    }
    expect(scales(stage)[1]).toBe(1);
    for (const worker of stage.workers.values()) worker.starts = 'at once';
    stage.unfollowed = [];
    stage.run(5_000);
    stage.put('hello', 1, { sandbox: { entry: 'last.js' } });
    expect(stage.record('hello').revisions).toHaveLength(3);
  });

  it('that does not start leaves what served alone, though that was the oldest revision kept', () => {
    const stage = serving(1);
    for (const n of [2, 3]) {
      stage.put('hello', 1, { sandbox: { entry: `${n}.js` } });
      stage.run(1_000);
    }
    stage.route('hello', { 1: 100 });
    stage.run(1_000);
    for (const worker of stage.workers.values()) worker.starts = 'in vain';
    stage.unfollowed = [stage.record('hello').uid];
    stage.put('hello', 1, { sandbox: { entry: '4.js' } });
    stage.run(5_000);
    expect(scales(stage)[1]).toBe(1);
  });
});
