/** The shares of the queue. test/sim/calls/shares.test.ts has them in a cluster. */
import { expect, it } from 'vitest';
import { Admission } from '../../../src/core/calls/admission.ts';
import { keptLimit, NO_USE, roomOf } from '../../../src/core/calls/shares.ts';
import { submitted } from '../../../src/core/calls/transitions.ts';
import { QueueUsage } from '../../../src/core/calls/usage.ts';
import type { CallHead, CallState } from '../../../src/core/model/call.ts';
import { functionName, functionUid } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { MIB } from '../../../src/lib/quantities.ts';

const name = functionName('job');

function head(uid: number, seq: number, state: CallState, more: Partial<CallHead> = {}): CallHead {
  const id = `${uid}-${seq.toString(16).padStart(32, '0')}`;
  return { ...submitted({ id, name, dueMs: 1e15, bytes: 0 }, 0), seq, state, storedBytes: 100, ...more };
}

/** The backlogs of functions that fill their shares one after the other. */
function backlogs(maxTotal: number, ...settings: (number | undefined)[]): number[] {
  const limit = { calls: maxTotal, bytes: Infinity };
  let total = 0;
  return settings.map((maxBacklog) => {
    const { calls } = roomOf({ own: NO_USE, total: { calls: total, bytes: 0 }, limit, maxBacklog });
    total += calls;
    return calls;
  });
}

it('gives each function half of what the others have left, and the last places to short backlogs', () => {
  expect(backlogs(100, undefined, undefined, undefined, undefined, undefined)).toEqual([50, 25, 13, 8, 4]);
});

it('keeps the default backlog for one function', () => {
  expect(backlogs(limits.clusterBacklog, undefined, undefined)).toEqual([100_000, 75_000]);
});

it('lets async.maxBacklog exceed the share, and still leaves a tenth', () => {
  expect(backlogs(1_000, 700)).toEqual([700]);
  expect(backlogs(1_000, 5_000)).toEqual([900]);
});

it('leaves room when two data planes accept calls without a leader', () => {
  const applicant = { uid: functionUid(1), name, maxBacklog: undefined };
  const accepted = [0, 1].map(() => {
    const admission = new Admission();
    admission.counted({ seq: 1, total: 0, maxTotal: 1_000, bytes: 0, dataPlanes: 2, crowded: [] });
    let count = 0;
    for (; admission.refusal(applicant, MIB, 64 * MIB) === undefined; count++)
      admission.admit(applicant, MIB);
    return count;
  });
  expect(accepted).toEqual([8, 8]);
});

it('bounds the ended calls in number, whatever their size', () => {
  expect([64, 4_096, 1_000_000].map((mib) => keptLimit(mib * MIB, 0).calls)).toEqual([4_096, 262_144, 1e6]);
});

it('evicts the oldest results of the largest holder, and neither its dead letters nor those of others', () => {
  const usage = new QueueUsage();
  const limit = { calls: 100, bytes: Infinity };
  for (let seq = 1; seq <= 20; seq++) usage.countKept(head(seq <= 10 ? 2 : 1, seq, 'failed'));
  // A new leader counts earlier records after later ones, and some twice.
  for (let seq = 100; seq > 20; seq--) for (const _ of [0, 1]) usage.countKept(head(1, seq, 'succeeded'));
  expect(usage.evictions(limit)).toEqual([]);
  usage.countKept(head(1, 101, 'succeeded'));
  expect(usage.evictions(limit)).toEqual([{ uid: 1, name, kind: 'results', untilSeq: 31 }]);
  usage.removed(functionUid(1), 'results', 31);
  expect(usage.kept).toEqual({ calls: 90, bytes: 9_000 });
});

it('stops counting a record that has expired, and a dead letter that was retried', () => {
  const usage = new QueueUsage();
  usage.countKept(head(1, 1, 'failed', { keptUntilMs: 9e6 }));
  usage.countKept(head(1, 2, 'succeeded', { keptUntilMs: 9e6 }));
  usage.countKept(head(1, 3, 'succeeded', { keptUntilMs: 1e6 }));
  usage.countKept(head(1, 4, 'waiting', { leftovers: [1] }));
  usage.expire(2e6);
  expect(usage.kept).toEqual({ calls: 1, bytes: 100 });
});
