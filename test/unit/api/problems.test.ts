/** The problems that follow from the conditions of processes. */
import { expect, it } from 'vitest';
import { findProblems, type ProblemFacts } from '../../../src/api/resources/problems/problems.ts';
import type { DataPlaneRow, WorkerRow } from '../../../src/core/leader/types.ts';
import type { Condition, Fault } from '../../../src/core/model/messages/condition.ts';
import { Replica } from '../../../src/wire/gen/baton/api/v1/api.ts';

const NOW_MS = 1_800_000_000_000;
const fault = (kind: Fault['kind'], subject = '', place = ''): Partial<Condition> => ({
  faults: [{ kind, subject, place, detail: 'why' }],
});

/** Two data planes and two workers, whose reports are 20 s old. */
function problems(
  changes: Readonly<Record<string, Partial<Condition>>>,
  facts: Partial<ProblemFacts> = {},
): string[] {
  const row = (id: string): object => {
    const condition = { host: 'a', wallMs: NOW_MS, listener: `tls:${id}:7300`, faults: [], ...changes[id] };
    return { id, live: true, state: 'alive', peer: `${id}:8081`, infoAgeMs: 20_000, info: { condition } };
  };
  const others = {
    dataPlanes: ['dp1', 'dp2'].map(row) as DataPlaneRow[],
    workers: ['w1', 'w2'].map(row) as WorkerRow[],
  };
  const found = findProblems({
    replicas: [],
    others,
    ofHosts: [],
    isQueueWell: true,
    mayShow: () => true,
    ...facts,
  });
  expect(found.wallMs).toBe(NOW_MS + 20_000);
  return found.problems.map(({ severity, message }) => `${severity}: ${message}`);
}

it.each<[string, Record<string, Partial<Condition>>]>([
  [
    'critical: the clock of w1 on a is 40 d ahead of the other processes',
    { w1: { wallMs: NOW_MS + 40 * 86_400_000 } },
  ],
  [
    'critical: the clock of dp1 on a is 15 s behind the other processes',
    { dp1: { wallMs: NOW_MS - 15_000 } },
  ],
  ['critical: the disk of w2 on a (/state) is full: why', { w2: fault('disk-full', '', '/state') }],
  ['warning: the disk of w2 on a (/state) is slow or hangs', { w2: fault('slow-disk', '', '/state') }],
  ['warning: the disk of w2 on a (/state) is almost full: why', { w2: fault('disk-low', '', '/state') }],
  [
    'critical: the disk of dp1 on a (/state) cannot be written: why',
    { dp1: fault('disk-failed', '', '/state') },
  ],
  [
    'critical: worker w1 on a is unreachable at w1:7300 for data planes dp1, dp2: why',
    { dp1: fault('worker', 'w1', 'tls:w1:7300'), dp2: fault('worker', 'w1', 'tls:w1:7300') },
  ],
  [
    'critical: data plane dp2 on a is unreachable at dp2:8081 for data plane dp1: why',
    { dp1: fault('peer', 'dp2', 'tcp:dp2:8081') },
  ],
  ['critical: on a (w1, w2), why', { w1: fault('jail-network'), w2: fault('jail-network') }],
  ['critical: data plane dp1 cannot use the queue: why', { dp1: fault('queue') }],
  [
    'warning: data plane dp1 cannot fetch the keys of https://id, the JWT issuer of shop: why',
    { dp1: fault('issuer', 'shop', 'https://id') },
  ],
])('%s', (expected, changes) => {
  expect(problems(changes)).toEqual([expected]);
});

it('names the host of a leader with bad links', () => {
  const condition = { host: 'b', wallMs: NOW_MS + 20_000, faults: [] };
  const replicas = [{ ...Replica.decode(new Uint8Array()), id: 'r2', condition }];
  expect(problems({}, { replicas, badlyLinked: 'r2' })).toEqual([
    expect.stringContaining('the leader r2 on b has slow or broken links'),
  ]);
});

it('leaves out small skews, processes that are gone, symptoms of the queue, and functions of other prefixes', () => {
  expect(problems({ w1: { wallMs: NOW_MS + 9_000 }, dp1: fault('worker', 'w9', 'tls:w9:7300') })).toEqual([]);
  expect(problems({ dp1: fault('queue') }, { isQueueWell: false })).toEqual([]);
  expect(problems({ dp1: fault('issuer', 'shop', 'https://id') }, { mayShow: () => false })).toEqual([]);
});
