/**
 * A sandbox whose handler hangs still accepts connections. A check distinguishes it from one with a slow
 * request.
 */
import { expect, it } from 'vitest';
import type { UpstreamFailure } from '../../../src/ports/upstream.ts';
import { routed } from '../dispatch/fixtures.ts';
import { Plane } from './plane-fixture.ts';

/** @param check how the check ends; without it, the check is still running */
async function afterTimeout(...check: UpstreamFailure[]): Promise<Plane> {
  const plane = await Plane.open();
  plane.start(7);
  await plane.quiet();
  plane.sandboxes.failures = ['timeout', ...check];
  plane.call();
  await plane.pass(300);
  expect(plane.answers.map(({ status, reason }) => [status, reason])).toEqual([[504, 'function-timeout']]);
  plane.call();
  await plane.quiet();
  return plane;
}

it.each(['timeout', 'refused'] as const)(
  'a sandbox whose check ends in %s is reported, and gets no further request for now',
  async (failure) => {
    const { reports, sandboxes } = await afterTimeout(failure);
    expect([reports.at(-1)?.refused.length, sandboxes.sent.length]).toEqual([1, 2]);
  },
);

it('during its check a sandbox is not reported, and requests wait for the result', async () => {
  const plane = await afterTimeout();
  expect([plane.reports.at(-1)?.refused, plane.sandboxes.sent.length]).toEqual([[], 2]);
  // Closing the connection is a reaction too.
  plane.sandboxes.crash();
  await plane.pass(300);
  expect([plane.reports.at(-1)?.refused, plane.sandboxes.sent.length]).toEqual([[], 3]);
});

it.each([
  [500, 5_000],
  [60_000, 20_000],
])('with timeoutMs %i the check may take %i ms', async (timeoutMs, checkMs) => {
  const plane = await Plane.open();
  plane.publish([routed({ uid: 19, name: 'ant', timeoutMs })]);
  plane.start(19);
  await plane.quiet();
  plane.sandboxes.failures = ['timeout'];
  plane.call();
  await plane.quiet();
  expect([plane.sandboxes.sent.length, plane.sandboxes.headTimeoutMs]).toEqual([2, checkMs]);
});

it('a sandbox that passes its checks is reported after three timeouts in a row; concurrent ones count once', async () => {
  const plane = await Plane.open();
  plane.start(7);
  await plane.quiet();
  const reported: (number | undefined)[] = [];
  for (let round = 0; round < 3; round++) {
    plane.sandboxes.failures = ['timeout', 'timeout', 'timeout', 'lost'];
    for (let call = 0; call < 3; call++) plane.call();
    await plane.pass(300);
    reported.push(plane.reports.at(-1)?.refused.length);
  }
  expect([reported, plane.answers.length]).toEqual([[0, 0, 1], 9]);
});
