/** Outliers and checks in the dispatcher: sessions, the last sandbox, and a revision that goes meanwhile. */
import { expect, it } from 'vitest';
import { EndpointState } from '../../../src/core/dispatch/endpoint.ts';
import type { Outcome } from '../../../src/core/dispatch/outliers.ts';
import { sandboxId } from '../../../src/lib/ids.ts';
import { Bench, endpoint, type RecordOptions } from './fixtures.ts';

const NO_SESSION = '-';
const sessionAt = (sandbox: string): string => new EndpointState(endpoint(sandbox), 0, undefined).token;

function benchOf(sandboxes: string[], options: RecordOptions = {}): Bench {
  const bench = new Bench();
  bench.put(options);
  for (const sandbox of sandboxes) bench.dispatcher.putEndpoint(endpoint(sandbox), 0);
  return bench;
}

/** One request, which has `outcome` at s-1 and succeeds elsewhere. @returns its sandbox */
function call(bench: Bench, outcome: Outcome, affinity?: string): string | undefined {
  const { dispatcher } = bench;
  const nowMs = (bench.nowMs += 50);
  dispatcher.sweep(nowMs);
  const ticket = bench.submit('a', affinity === undefined ? {} : { affinity });
  const sandbox = ticket.endpoint?.endpoint.sandbox;
  dispatcher.health.record(ticket, sandbox === 's-1' ? outcome : 'succeeded', nowMs, nowMs);
  dispatcher.done(ticket, nowMs);
  return sandbox;
}

it('with session affinity, new callers avoid a sandbox at which they give up', () => {
  const bench = benchOf(['s-1', 's-2'], { balancing: 'cookie' });
  const reached = Array.from({ length: 1_000 }, () => call(bench, 'abandoned', NO_SESSION));
  expect(reached.filter((sandbox) => sandbox === 's-1').length).toBeLessThan(50);
});

it.each([
  ['stays while another session succeeds', 'succeeded', false],
  ['is replaced if every session fails', 'failed', true],
] as const)('a sandbox at which one session fails %s', (_title, other, isReplaced) => {
  const bench = benchOf(['s-1', 's-2'], { balancing: 'cookie' });
  let wasReported = false;
  for (let round = 0; round < 200; round++) {
    call(bench, 'succeeded', sessionAt('s-2'));
    call(bench, 'failed', sessionAt('s-1'));
    call(bench, other, sessionAt('s-1'));
    wasReported ||= bench.dispatcher.health.failing() > 0;
  }
  expect(wasReported).toBe(isReplaced);
});

it('an outlier serves again at once when its last sibling goes', () => {
  const bench = benchOf(['s-1', 's-2']);
  for (let n = 0; n < 1_000 && bench.dispatcher.health.failing() === 0; n++) call(bench, 'failed');
  expect(call(bench, 'failed')).toBe('s-2');
  bench.dispatcher.withdrawEndpoint(sandboxId('s-2'), bench.nowMs);
  expect(call(bench, 'succeeded')).toBe('s-1');
});

it('a check may end after its sandbox and its revision have gone', () => {
  const { dispatcher } = benchOf(['s-1']);
  const state = new EndpointState(endpoint('s-2', { revision: 8 }), 0, undefined);
  state.timeouts = 3;
  state.phase = 'withdrawing';
  expect(dispatcher.health.endCheck(state, 'responded', 0)).toBe(false);
});
