/** The verifier of asynchronous calls accepts correct histories, and finds each planted violation. */
import { describe, expect, it } from 'vitest';
import type { FaultBand } from '../../../chaos/histories/chronicle.ts';
import { explainRuns, wrongEnds, wrongOutcomes } from '../../../chaos/verifiers/calls.ts';
import type { CallHistory, TimedRun } from '../../../chaos/verifiers/calls.ts';

/** A run of call `a` on w1 that takes 100 ms. Status 0: it never responded. */
function run(attempt: number, startMs: number, status = 200): TimedRun {
  const end = status === 0 ? undefined : { atMs: startMs + 100, status };
  return { id: 'a', attempt, worker: 'w1', startMs, end };
}

function history(state: string, attempts: number, ...runs: TimedRun[]): CallHistory<TimedRun> {
  return { accepted: ['a'], statuses: new Map([['a', { state, attempts }]]), shown: [], runs };
}

function fault(kind: string, fromMs: number, target = ''): FaultBand {
  return { kind, target, fromMs, toMs: fromMs + 8_000, proof: '' };
}

const once = history('succeeded', 1, run(1, 10_000));

describe('the ends of calls', () => {
  it.each([
    ['one run', { ...once, shown: [['a', 'succeeded'] as const] }],
    ['a cancel before any run', history('cancelled', 0)],
    ['a claim whose request was never sent', history('succeeded', 2, run(2, 10_000))],
  ])('are correct after %s', (_name, correct) => {
    expect(wrongEnds(correct)).toEqual([]);
  });

  it.each([
    ['b got a 202 and is lost', { ...once, accepted: ['a', 'b'] }],
    ['a is still running', history('running', 1, run(1, 0))],
    ['a was cancelled, and is succeeded', { ...once, shown: [['a', 'cancelled'] as const] }],
    ['a succeeded without a run', history('succeeded', 1)],
    ['attempt 1 of a ran twice', history('succeeded', 1, run(1, 0), run(1, 500))],
    ['attempt 2 of a ran, of 1 attempts', history('succeeded', 1, run(1, 0), run(2, 500))],
  ])('are wrong if %s', (text, planted) => {
    expect(wrongEnds(planted)).toEqual([expect.stringContaining(text)]);
  });

  it.each([
    ['succeeded', 400],
    ['succeeded', 0],
    ['failed', 200],
  ])('are wrong if a call has %s after the response %i', (state, status) => {
    expect(explainRuns(history(state, 1, run(1, 0, status)), []).wrong).toEqual([
      expect.stringContaining(`a ${state} after attempt 1`),
    ]);
  });
});

describe('a second run', () => {
  const twice = (status: number): CallHistory<TimedRun> =>
    history('succeeded', 2, run(2, 60_000), run(1, 10_000, status));

  it.each([
    ['retry', 503, []],
    ['data-plane-kill', 200, [fault('data-plane-kill', 10_110)]],
    ['worker-kill', 0, [fault('worker-kill', 10_050, 'w1')]],
    ['kill', 0, [fault('kill', 10_050)]],
    ['data-plane-kill', 200, [fault('nats-kill', 10_000), fault('data-plane-kill', 19_000)]],
  ])('is explained by %s after the response %i', (cause, status, faults) => {
    expect(explainRuns(twice(status), faults)).toEqual({ causes: { [cause]: 1 }, wrong: [] });
  });

  it.each([
    ['nothing', 200, []],
    ['a status that is not retried', 400, []],
    ['the kill of a leader', 200, [fault('leader-kill', 10_050)]],
    ['the kill of a NATS server', 200, [fault('nats-kill', 10_050)]],
    ['the kill of another worker', 200, [fault('worker-kill', 10_050, 'w2')]],
    ['a kill before the first run', 200, [fault('data-plane-kill', 8_000)]],
    ['a kill after the outcome was stored', 200, [fault('data-plane-kill', 13_000)]],
    ['a kill of its worker after the response', 200, [fault('worker-kill', 13_000, 'w1')]],
    ['a kill after the second run', 0, [fault('kill', 61_000)]],
  ])('is not explained by %s', (_name, status, faults) => {
    expect(explainRuns(twice(status), faults).wrong).toEqual([expect.stringMatching(/^EXPLAINED: a /)]);
  });
});

describe('the outcome of a call', () => {
  const wrongWith = (state: string, ...callIds: string[]): string[] =>
    wrongOutcomes(
      ['a'],
      history(state, 1).statuses,
      callIds.map((callId) => ({ callId, of: 'a', state })),
    );

  it('is one call, which may itself run twice', () => {
    expect(wrongWith('failed', 'x', 'x')).toEqual([]);
    expect(wrongWith('failed')).toEqual(['FOLLOW-UP: a has 0']);
    expect(wrongWith('succeeded', 'x', 'y')).toEqual(['FOLLOW-UP: a has 2']);
  });

  it('is not sent after a cancel', () => {
    expect(wrongWith('cancelled')).toEqual([]);
    expect(wrongWith('cancelled', 'x')).toEqual(['FOLLOW-UP: a has 1']);
  });
});
