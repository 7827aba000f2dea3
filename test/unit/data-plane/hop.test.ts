/**
 * Another data plane hands over a request for a revision that this one does not know, or whose settings the
 * sender does not know.
 */
import { beforeEach, expect, it } from 'vitest';
import { revisionId } from '../../../src/lib/ids.ts';
import { treatAsNew } from '../../fixtures/new-setting.ts';
import { routed } from '../dispatch/fixtures.ts';
import { ant, Plane } from './plane-fixture.ts';

const NEXT = revisionId(12, 1);

let plane: Plane;

beforeEach(async () => {
  plane = await Plane.open();
});

it('waits for the news that brings the revision: with a body it could not be sent again', async () => {
  plane.callFromPeer(NEXT);
  await plane.pass(200);
  plane.change(routed({ uid: 9, name: 'bee', specIndex: 9 }));
  await plane.pass(200);
  expect([plane.answers, plane.sandboxes.sent]).toEqual([[], []]);
  plane.change(routed({ name: 'ant', revisions: [7, NEXT], specIndex: 12 }));
  plane.start(NEXT, 'next');
  await plane.pass(30);
  expect([plane.answers, plane.sandboxes.sent]).toEqual([[], ['unix:/run/next.sock']]);
});

it('waits no longer than it may wait for a sandbox', async () => {
  plane.callFromPeer(NEXT, 1_000);
  await plane.pass(900);
  expect(plane.answers).toEqual([]);
  await plane.pass(200);
  expect(plane.answers).toMatchObject([{ status: 421, reason: 'not-owner' }]);
});

it('is refused at once when the revision is gone', async () => {
  plane.callFromPeer(3);
  await plane.quiet();
  expect(plane.answers).toMatchObject([{ status: 421, reason: 'not-owner' }]);
});

it('is refused when the data plane stops', async () => {
  plane.callFromPeer(NEXT);
  await plane.quiet();
  const stopped = plane.stop();
  await plane.pass(100);
  expect(plane.answers).toMatchObject([{ status: 421, reason: 'not-owner' }]);
  await plane.pass(60_000);
  await stopped;
});

it('is refused if its sender is too old to have enforced the function’s settings', async () => {
  treatAsNew('access');
  plane.start(7);
  await plane.quiet();
  plane.callFromOldPeer(7);
  await plane.quiet();
  expect([plane.answers, plane.sandboxes.sent.length]).toEqual([[], 1]);
  plane.change({ ...ant(7), specIndex: 9, settings: { access: 'key' } });
  await plane.quiet();
  plane.callFromOldPeer(7);
  plane.callFromPeer(7);
  await plane.quiet();
  expect([plane.answers, plane.sandboxes.sent.length]).toMatchObject([
    [{ status: 421, reason: 'not-owner' }],
    2,
  ]);
});
