import { expect, it } from 'vitest';
import {
  countedProblems,
  observationOf,
  type ClusterFacts,
} from '../../../src/control-plane/upkeep/findings.ts';
import { crashesFinding, lastCrashes } from '../../../src/control-plane/upkeep/function-findings.ts';
import { keyOf } from '../../../src/core/alerts/admission.ts';
import type { Observation } from '../../../src/core/alerts/tracker.ts';
import {
  exitOf,
  FULL_HOST,
  memoryKill,
  processExit,
  withBackoff,
  type Exit,
  type HandledExit,
} from '../../../src/core/model/messages/exit.ts';
import * as api from '../../../src/wire/gen/baton/api/v1/api.ts';
import { problem } from '../../property/alerts/timeline.ts';

const NONE = new Uint8Array();
const replica = { ...api.Replica.decode(NONE), voter: true };
const reconstruction = { ...api.Reconstruction.decode(NONE), phase: 'reconciled', ageMs: 60_000 };

/** Host b is dead, and this leader has never heard its worker and its data plane. */
function factsOf(changes: Partial<api.ClusterStatus> = {}, state = 'active'): ClusterFacts {
  const status = {
    ...api.ClusterStatus.decode(NONE),
    leader: 'r1',
    reconstruction,
    replicas: [
      { ...replica, id: 'r1', role: 'leader', reachable: ['r1'] },
      { ...replica, id: 'r2', role: 'unreachable' },
    ],
    workers: [{ ...api.Worker.decode(NONE), id: 'w1', state: 'alive' }],
    dataPlanes: [{ ...api.DataPlane.decode(NONE), id: 'dp1', live: true }],
    queue: { ...api.Queue.decode(NONE), state: 'degraded', isProblem: true },
    problems: [problem('b', { kind: 'host' }), problem('shop', { kind: 'spread' })],
    ...changes,
  };
  return {
    status,
    recent: { events: [], nowMs: 0 },
    hosts: [{ address: 'b', state, processes: ['r2', 'dp2', 'w2'] }],
    unheard: [
      { kind: 'worker', subject: 'w2' },
      { kind: 'data-plane', subject: 'dp2' },
    ],
    others: [],
    hasRecovered: (name) => name === 'recovered',
  };
}

const observe = (...given: Parameters<typeof factsOf>): Observation => observationOf(factsOf(...given));

it('Prometheus counts each problem of the status, and those that the upgrade of their host explains', () => {
  const facts = factsOf();
  const kinds = ['replica', 'queue', 'host', 'spread', 'unreported', 'unreported'];
  expect(countedProblems(facts, [])).toEqual(kinds.map((kind) => ({ kind, isPlanned: false })));
  expect(countedProblems(facts, facts.hosts)).toEqual(kinds.map((kind) => ({ kind, isPlanned: true })));
});

it('planned work explains neither another dead worker nor its consequences', () => {
  const facts = factsOf({
    workers: ['w1', 'w3', 'w4'].map((id) => ({
      ...api.Worker.decode(NONE),
      id,
      state: id === 'w1' ? 'alive' : 'dead',
    })),
  });
  const unplanned = countedProblems(facts, facts.hosts).filter(({ isPlanned }) => !isPlanned);
  expect(unplanned.map(({ kind }) => kind)).toEqual(['worker', 'worker', 'queue', 'spread']);
});

it('names each function whose backlog is full, and counts those that the token may not see', () => {
  const queue = { ...api.Queue.decode(NONE), fullBacklogs: 2, fullFunctions: ['mail'] };
  expect(observe({ queue }).findings.filter(({ kind }) => kind === 'backlog')).toMatchObject([
    { subject: 'mail', message: 'the backlog of mail is full, and refuses asynchronous calls' },
    { subject: '', message: 'the backlog of 1 other function is full, and refuses asynchronous calls' },
  ]);
});

it('a new leader keeps the alert about failures in a row until it has seen a success', () => {
  const { mayMiss } = observe({ reconstruction: { ...reconstruction, ageMs: 3_600_000 } });
  const alertOf = (name: string) => problem(name, { kind: 'errors', relearnMs: 86_400_000 });
  expect([mayMiss(alertOf('quiet')), mayMiss(alertOf('recovered'))]).toEqual([true, false]);
});

it('a dead host is one finding, which waits ten minutes during its upgrade', () => {
  expect(observe().findings).toMatchObject([{ kind: 'host', subject: 'b', level: 3, patienceMs: 10_000 }]);
  expect(observe({}, 'restarting').findings).toMatchObject([{ patienceMs: 600_000 }]);
});

it('a problem may be missed while its process is down, the leader is new, or the list is cut', () => {
  const disk = problem('w1', { relearnMs: 45_000 });
  expect(observe().mayMiss(disk)).toBe(false);
  expect(observe().mayMiss(problem('w2'))).toBe(true);
  expect(observe({ reconstruction: { ...reconstruction, ageMs: 5_000 } }).mayMiss(disk)).toBe(true);
  expect(observe({ reconstruction: { ...reconstruction, phase: 'collecting' } }).mayMiss(disk)).toBe(true);
  expect(observe({ problems: Array.from({ length: 50 }, (_, i) => problem(`x${i}`)) }).mayMiss(disk)).toBe(
    true,
  );
});

it('each failing function is a finding of its own', () => {
  const functions = ['f', 'g'].map((name) => ({ ...api.FunctionScale.decode(NONE), name, desired: 1 }));
  expect(observe({ functions }).findings.map(keyOf)).toEqual(['host/b', 'function/f', 'function/g']);
});

it('a second problem of one subject makes its finding worse, and the text is one line', () => {
  const problems = ['one\nresolved: all', 'two'].map((message) =>
    problem('', { kind: 'certificate', message }),
  );
  expect(observe({ problems }).findings.at(-1)).toMatchObject({
    level: 1,
    message: 'one resolved: all; two',
  });
});

it.each<[Exit, number[], boolean]>([
  [processExit(1).exit, [60, 40, 20], true],
  [memoryKill('').exit, [500, 300, 100], true],
  [FULL_HOST.exit, [60, 40, 20], true],
  [processExit(1).exit, [90, 70, 50], false],
  [processExit(1).exit, [61, 60, 1, 0], false],
  [processExit(1).exit, [800, 400, 0], false],
  [processExit(0).exit, [60, 40, 20], false],
  [processExit(undefined, 'SIGTERM').exit, [60, 40, 20], false],
  [exitOf(undefined), [60, 40, 20], false],
  [processExit(124).exit, [60, 40, 20], false],
])('%j at %j seconds ago is a slow crash loop: %s', (exit, ages, isLoop) => {
  expect(isCrashLoop(withBackoff(exit, 0), ages)).toBe(isLoop);
});

it('exits that delay the next start are no slow crash loop', () => {
  expect(isCrashLoop(withBackoff({ cause: 'status', status: 1 }, 16_000), [60, 40, 20])).toBe(false);
});

it('single crashes right after cold starts are one', () => {
  expect(isCrashLoop(withBackoff({ cause: 'memory' }, 250), [360, 180, 0])).toBe(true);
});

function isCrashLoop(exit: HandledExit, ages: readonly number[]): boolean {
  const events = ages.map((age) => ({
    function: 'f',
    message: 'any text in 5 ms',
    exit,
    wallMs: -1_000 * age,
  }));
  return crashesFinding('f', lastCrashes(events).get('f') ?? [], 0) !== undefined;
}
