import { describe, expect, test } from 'vitest';
import { spreadProblem } from '../../../src/api/resources/problems/spread-problems.ts';
import { workerId } from '../../../src/lib/ids.ts';
import { functionSpec, type SpecParts } from '../../fixtures/functions.ts';
import { Stage } from './stage.ts';

const capacity = { cpuMillis: 8_000, memoryMiB: 4_096, sandboxes: 64 };
const CODE = [functionSpec({}).sandbox.artifact];
const LARGE = { artifactBytes: 100 * 1_048_576 };
const QUICK = { stableWindowMs: 2_000, scaleToZeroGraceMs: 0, burstCapacity: 0 };
const zone = (value: string) => ({ labels: [{ name: 'zone', value }] });
const jobs = (count: number) => ({ scaling: { processes: { jobs: { command: 'work', count } } } });

/** The letter of a worker's name is its host. */
const join = (stage: Stage, name: string, more: Parameters<Stage['worker']>[1] = {}) =>
  stage.worker(name, { capacity, isolates: true, host: name.charAt(0), ...more });

function cluster(workers: Record<string, Parameters<Stage['worker']>[1]>, options = {}) {
  const stage = new Stage(options);
  for (const [name, more] of Object.entries(workers)) join(stage, name, more);
  return stage.reconstructed();
}

const workersOf = (stage: Stage, name = 'shop') =>
  stage.leader
    .sandboxes()
    .filter((row) => row.function === name && row.state === 'ready')
    .map(({ worker }) => worker)
    .sort()
    .join(' ');
const creates = (stage: Stage) => stage.commands.filter((line) => line.includes(' create ')).length;
const problems = (stage: Stage) =>
  stage.leader.unspread(() => true, 10).map((row) => spreadProblem(row).message);

function deploy(stage: Stage, scale: number, parts: SpecParts = {}, name = 'shop') {
  const deployed = stage.put(name, scale, parts);
  stage.run(1_000);
  return deployed;
}

describe('the default placement', () => {
  test.each<[string, number, SpecParts]>([
    ['a handler', 3, {}],
    ['an image', 3, { sandbox: { runtime: 'image' } }],
    ['a large artifact', 3, { sandbox: LARGE }],
    ['clones', 3, { sandbox: { clone: true } }],
    ['a process', 0, jobs(3)],
  ])('puts %s on three hosts, although one is larger and has the code', (_, scale, parts) => {
    const small = { capacity: { cpuMillis: 300, memoryMiB: 300 } };
    const stage = cluster({ a1: { artifacts: CODE }, a2: { artifacts: CODE }, b1: small, c1: small });
    deploy(stage, scale, parts);
    expect(workersOf(stage)).toBe('a1 b1 c1');
    expect(
      scale === 0 ? stage.leader.processes()[0]?.hosts : stage.leader.hostsOf(stage.record('shop')),
    ).toBe(3);
  });

  test('uses both workers of a single host, and reports no problem', () => {
    const stage = cluster({ a1: { artifacts: CODE }, a2: {} });
    deploy(stage, 2, { sandbox: LARGE });
    expect(workersOf(stage)).toBe('a1 a2');
    expect(stage.leader.hostsOf(stage.record('shop'))).toBe(1);
    expect(problems(stage)).toEqual([]);
  });

  test('counts zones first, also behind more workers than it scores', () => {
    const stage = new Stage();
    for (let i = 0; i < 220; i++) stage.worker(`w${i}`, zone('east'));
    stage.worker('x', zone('west'));
    deploy(stage.reconstructed(), 2);
    expect(workersOf(stage)).toBe('w0 x');
  });

  test('tells a full host from a cordoned one, and from one that does not suit', () => {
    const stage = cluster({ a1: zone('east'), b1: { capacity: { sandboxes: 1 } } });
    deploy(stage, 2, {}, 'first');
    deploy(stage, 2);
    deploy(stage, 2, { scaling: { selector: zone('east').labels } }, 'pinned');
    const causes = () => stage.leader.unspread(() => true, 10).map(({ cause }) => cause);
    expect(causes()).toEqual(['room', 'unsuited']);
    stage.cordon('b1', true);
    expect(causes()[0]).toBe('unavailable');
  });

  test('refuses no start, and names the function that it could not spread', () => {
    const stage = cluster({ a1: {}, b1: { capacity: { memoryMiB: 1 } } });
    deploy(stage, 2);
    expect(workersOf(stage)).toBe('a1 a1');
    expect(problems(stage)).toEqual([
      'shop has min 2, but runs on one host (a1): no other host can take a sandbox (0 of 1 workers: 1 lacks memory)',
    ]);
    expect(stage.leader.unspread(() => false, 10)).toEqual([]);
  });

  test.each<[string, SpecParts['scaling'], object]>([
    ['least-allocated', { placement: 'least-allocated' }, {}],
    ['artifact-locality', { placement: 'artifact-locality' }, {}],
    ['the cluster’s bin-packing', {}, { placement: 'bin-packing' }],
    ['a selector', { selector: zone('east').labels }, {}],
  ])('leaves %s its meaning', (_, scaling, options) => {
    const stage = cluster({ a1: { artifacts: CODE, ...zone('east') }, b1: {} }, options);
    deploy(stage, 2, { sandbox: LARGE, scaling: { ...scaling } });
    stage.run(62_000);
    expect(workersOf(stage)).toBe('a1 a1');
  });
});

describe('a download', () => {
  const limited = { sandbox: LARGE, routing: { concurrency: 1 } };

  test('is not started for waiting requests while a worker with the code has room', () => {
    const stage = cluster({ a1: {}, b1: { artifacts: CODE, capacity: { sandboxes: 3 } } });
    const { revision } = deploy(stage, 0, { ...limited, scaling: { max: 4 } });
    stage.loads = [{ revision, inFlight: 0, queued: 4 }];
    stage.run(500);
    expect(workersOf(stage)).toBe('a1 b1 b1 b1');
  });

  test('is overtaken once a request waits for it', () => {
    const stage = cluster({ a1: { artifacts: CODE } });
    join(stage, 'b1').starts = 'never';
    const { revision } = deploy(stage, 2, limited);
    expect(stage.spread()).toEqual({ a1: 1, b1: 1 });
    stage.loads = [{ revision, inFlight: 1, queued: 1 }];
    stage.run(500);
    expect(workersOf(stage)).toBe('a1 a1');
  });

  test('on the second host delays the reply to a deployment, and makes no data plane a laggard', () => {
    const stage = cluster({ a1: { artifacts: CODE } });
    const second = join(stage, 'b1');
    const { uid } = deploy(stage, 2);
    second.starts = 'never';
    stage.unfollowed = [uid];
    stage.put('shop', 2, { sandbox: LARGE });
    stage.leader.waitForRoutes(1, uid, stage.record('shop').specIndex, stage.nowMs);
    stage.run(10_000);
    stage.unfollowed = [];
    stage.catchUp(second);
    expect(stage.laggards).toEqual([[]]);
  });
});

describe('the spread is kept', () => {
  /** Host b is the fuller one, and has a single sandbox of the function. */
  function lopsided(min: number, sandbox: SpecParts['sandbox'] = {}) {
    const stage = cluster({ b1: { capacity: { ...capacity, sandboxes: 6 } } });
    deploy(stage, 5, {}, 'other');
    const { revision } = stage.put('shop', min, { sandbox, scaling: { max: 3, initial: 1, ...QUICK } });
    stage.run(100);
    join(stage, 'a1', { capacity: { ...capacity, sandboxes: 2 } });
    const load = (inFlight: number, ms: number) => {
      stage.loads = [{ revision, inFlight, queued: 0 }];
      stage.run(ms);
    };
    load(3, 3_000);
    expect(workersOf(stage)).toBe('a1 a1 b1');
    return { stage, load };
  }

  test('by a scale-down', () => {
    const { stage, load } = lopsided(2);
    load(0, 10_000);
    expect(workersOf(stage)).toBe('a1 b1');
  });

  test('by pauses and resumes', () => {
    const { stage, load } = lopsided(0, { keepPausedMs: 600_000 });
    load(0, 15_000);
    expect(workersOf(stage)).toBe('');
    load(2, 3_000);
    expect(workersOf(stage)).toBe('a1 b1');
    expect(stage.events.filter(({ event }) => event === 'resumed')).toHaveLength(2);
  });

  test.each([
    ['idle', 2],
    ['busy', 3],
  ])('when another function takes the room of a sandbox that is %s', (_, inFlight) => {
    const { stage, load } = lopsided(2);
    const { revision } = stage.put('urgent', 0, { scaling: { max: 1 } });
    load(inFlight, 25);
    stage.loads = [...stage.loads, { revision, inFlight: 0, queued: 1 }];
    stage.run(1_000);
    expect(workersOf(stage, 'urgent')).toBe('a1');
    expect(workersOf(stage)).toBe('a1 b1');
  });

  test('as far as a rollout on full workers gets the room that it has freed', () => {
    const full = { capacity: { sandboxes: 2 } };
    const stage = cluster({ a1: full, b1: full });
    deploy(stage, 2);
    const { revision } = stage.put('hog', 2, { scaling: { max: 8 } });
    stage.loads = [{ revision, inFlight: 8, queued: 0 }];
    stage.run(2_000);
    const before = stage.commands.length;
    deploy(stage, 2, { sandbox: { entry: 'next.mjs' } });
    expect(stage.commands.slice(before).find((line) => line.includes(' create '))).toContain('shop');
  });

  test('by the rollout of a revision and its process', () => {
    const stage = cluster({ a1: { artifacts: CODE }, b1: {} });
    deploy(stage, 3, { sandbox: LARGE, ...jobs(3) });
    deploy(stage, 2, { sandbox: LARGE, ...jobs(2) });
    stage.run(10_000);
    expect(workersOf(stage)).toBe('a1 a1 b1 b1');
    expect(stage.leader.processes()).toMatchObject([{ revision: 2, hosts: 2 }]);
  });
});

describe('a host that joins', () => {
  function confined(parts: SpecParts = {}) {
    const stage = cluster({ a1: {} });
    deploy(stage, 3, parts);
    return stage;
  }

  function flap(stage: Stage, upMs: number, times: number) {
    for (let i = 0; i < times; i++) {
      join(stage, 'b1');
      stage.run(upMs);
      stage.workers.delete(workerId('b1'));
      stage.run(3_000);
    }
  }

  test('gets one sandbox after a minute, in one batch with the withdrawal', () => {
    const stage = confined();
    join(stage, 'b1');
    stage.run(59_000);
    expect(problems(stage)).toEqual(['shop has min 3, but runs on one host (a1): a sandbox will move']);
    stage.run(3_000);
    expect(workersOf(stage)).toBe('a1 a1 b1');
    expect(stage.batches.at(-1)).toEqual(['put', 'withdraw']);
    expect(problems(stage)).toEqual([]);
  });

  test('in another zone gets one too', () => {
    const stage = cluster({ a1: zone('east'), b1: zone('east') });
    deploy(stage, 3);
    join(stage, 'c1', zone('west'));
    stage.run(62_000);
    expect(workersOf(stage)).toBe('a1 b1 c1');
  });

  test('gets none with session affinity, until a restart', () => {
    const stage = confined({ routing: { loadBalancing: 'cookie' } });
    join(stage, 'b1');
    stage.run(65_000);
    expect(creates(stage)).toBe(3);
    expect(problems(stage)[0]).toContain('session affinity');
    stage.leader.restart(stage.record('shop'), stage.nowMs, '');
    stage.run(1_000);
    expect(problems(stage)).toEqual([]);
  });

  test('gets none while it flaps, and ever fewer if it fails after each move', () => {
    const stage = confined();
    flap(stage, 40_000, 3);
    expect(creates(stage)).toBe(3);
    flap(stage, 63_000, 7);
    expect(stage.commands.filter((line) => line.startsWith('b1 create'))).toHaveLength(3);
  });

  test('gets one from a function that waits for its quota', () => {
    const stage = cluster({ a1: {} });
    stage.quota('shop', { sandboxes: 2 });
    const { revision } = deploy(stage, 2, { scaling: { max: 5 } });
    stage.loads = [{ revision, inFlight: 5, queued: 0 }];
    join(stage, 'b1');
    stage.run(63_000);
    expect(workersOf(stage)).toBe('a1 b1');
    expect(creates(stage)).toBe(3);
  });

  test('costs no sandbox if it is drained during the move', () => {
    const stage = confined();
    const before = stage.leader.sandboxes();
    join(stage, 'b1').starts = 'never';
    stage.run(62_000);
    expect(stage.spread()).toEqual({ a1: 3, b1: 1 });
    stage.drain('b1');
    stage.run(1_000);
    expect(stage.leader.sandboxes()).toEqual(before);
  });

  test('costs no sandbox if the start fails there', () => {
    const stage = confined();
    const before = stage.leader.sandboxes();
    join(stage, 'b1').starts = 'in vain';
    stage.run(90_000);
    expect(stage.leader.sandboxes()).toEqual(before);
    expect(creates(stage)).toBe(4);
    expect(problems(stage)[0]).toContain('it has failed on another host');
  });
});
