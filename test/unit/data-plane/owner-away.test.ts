/**
 * The data plane that owns a revision with a concurrency limit cannot be reached: it was stopped, say, and
 * the leader has not noticed yet.
 */
import { beforeEach, expect, it } from 'vitest';
import { ant, Plane } from './plane-fixture.ts';

let plane: Plane;

beforeEach(async () => {
  plane = await Plane.open();
  plane.publish([ant(8, 1)]);
  plane.giveAway(8);
  await plane.quiet();
});

it('a request waits for as long as it may wait for a sandbox, however often it is refused', async () => {
  plane.sandboxes.failures = Array.from({ length: 1_000 }, () => 'refused' as const);
  plane.call();
  await plane.pass(9_900);
  expect(plane.answers).toEqual([]);
  expect(plane.sandboxes.sent.length).toBeGreaterThan(16);
  await plane.pass(200);
  expect(plane.answers).toMatchObject([{ status: 503, reason: 'no-capacity' }]);
});

it('a request goes to whoever owns the revision next', async () => {
  plane.sandboxes.failures = ['refused'];
  plane.call();
  await plane.pass(50);
  plane.giveAway(8);
  await plane.quiet();
  expect([plane.answers, plane.sandboxes.sent.length]).toEqual([[], 2]);
});

it('a request that may be repeated is, when the connection was lost', async () => {
  plane.sandboxes.failures = ['lost'];
  plane.call();
  await plane.pass(200);
  expect([plane.answers, plane.sandboxes.sent.length]).toEqual([[], 2]);
});

it('the owner is told that the caller wants to know where the time went, and only then', async () => {
  const told = (): boolean => plane.sandboxes.headers.some(([name]) => name === 'x-baton-timing');
  plane.call([['x-baton-timing', '1']]);
  await plane.quiet();
  expect(told()).toBe(true);
  plane.call();
  await plane.quiet();
  expect(told()).toBe(false);
});
