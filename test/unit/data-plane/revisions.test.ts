/** One revision called by itself, and a function whose routes change under its requests. */
import { beforeEach, describe, expect, it } from 'vitest';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { routed, type RecordOptions } from '../dispatch/fixtures.ts';
import { ant, Plane } from './plane-fixture.ts';

let plane: Plane;
const change = (options: RecordOptions): void => plane.change(routed({ name: 'ant', ...options }));
const sentTo = (...revisions: number[]): string[] => revisions.map((id) => `unix:/run/s-${id}.sock`);

beforeEach(async () => {
  plane = await Plane.open();
  plane.start(7);
  // By then the leader has confirmed what there is.
  await plane.pass(50);
});

describe('a revision called by itself', () => {
  const next = { revisions: [7, 12], routes: [[7, 100]], tags: { next: 12 }, specIndex: 12 } as const;

  it('is named by its tag or number, in the path or as the host', async () => {
    change(next);
    plane.start(12);
    await plane.quiet();
    plane.get('/function/ant--next/path');
    plane.get('/function/ant--2?query');
    plane.get('/path', 'ant--next.baton.localhost');
    plane.get('/path', 'ant--next');
    plane.get('/function/ant');
    plane.get('/function/ant--1');
    expect([plane.sandboxes.sent, plane.lookups]).toEqual([sentTo(12, 12, 12, 12, 7, 7), []]);
  });

  it('is no match for a function that has that whole name', async () => {
    change(next);
    plane.change(routed({ uid: 13, name: 'ant--next', specIndex: 13 }));
    plane.start(12);
    plane.start(13);
    await plane.quiet();
    plane.get('/function/ant--next');
    expect(plane.sandboxes.sent).toEqual(sentTo(13));
  });

  it('is asked of the leader when it is not known, once for all who ask', async () => {
    plane.registered = routed({ name: 'ant', ...next });
    plane.start(12);
    await plane.quiet();
    for (let i = 0; i < 3; i++) plane.get('/function/ant--next');
    await plane.quiet();
    expect([plane.lookups, plane.sandboxes.sent]).toEqual([['ant--next'], sentTo(12, 12, 12)]);
  });

  it.each<[string, string, string, () => RoutedFunction | undefined]>([
    ['no such revision', 'ant--9', 'ant has no revision or tag 9', () => ant(7)],
    ['no such tag', 'ant--next', 'ant has no revision or tag next', () => ant(7)],
    ['no such function', 'bee--next', 'function bee--next not found', () => undefined],
  ])('is answered 404 when the leader says that there is %s', async (_what, address, message, registered) => {
    plane.registered = registered();
    const answers = plane.get(`/function/${address}`);
    expect(answers).toEqual([]);
    await plane.quiet();
    expect([answers, plane.lookups]).toEqual([[{ status: 404, message }], [address]]);
  });
});

describe('new routes', () => {
  it('that no leader settles are followed at once after an outage, even to fewer sandboxes', async () => {
    for (const name of ['a', 'b', 'c']) plane.start(7, name);
    await plane.pass(5_000);
    change({ revisions: [7, 12], specIndex: 12 });
    plane.start(12);
    await plane.pass(30);
    plane.get('/function/ant');
    expect(plane.sandboxes.sent).toEqual(sentTo(12));
  });

  it('that no leader settles are also followed at once after a pull that the leader was slow to answer', async () => {
    await plane.stop();
    plane = await Plane.open(undefined, 4_000);
    for (let ms = 0; ms < 4_400; ms += 200) {
      await plane.pass(200);
      plane.beacon();
    }
    for (const name of ['a', 'b', 'c', 'd']) plane.start(7, name);
    await plane.pass(50);
    change({ revisions: [7, 12], specIndex: 12 });
    plane.start(12);
    await plane.pass(30);
    plane.get('/function/ant');
    expect(plane.sandboxes.sent).toEqual(sentTo(12));
  });

  it('lead nobody to a revision without a sandbox while another serves, and the leader hears both', async () => {
    change({ revisions: [7, 12], specIndex: 12 });
    await plane.pass(30);
    plane.get('/function/ant');
    expect(plane.reports.at(-1)).toMatchObject({ specIndex: 12, unfollowed: [7] });
    plane.start(12);
    await plane.pass(30);
    plane.get('/function/ant');
    expect(plane.reports.at(-1)).toMatchObject({ specIndex: 12, unfollowed: [] });
    expect(plane.sandboxes.sent).toEqual(sentTo(7, 12));
  });

  it('are followed after a while, though there are few sandboxes for them: the leader need say nothing new', async () => {
    for (const name of ['a', 'b', 'c']) plane.start(7, name);
    change({ revisions: [7, 12], specIndex: 12 });
    plane.start(12);
    // A leader that is silent for a whole lease would end the wait early.
    for (let ms = 0; ms < 2_900; ms += 100) {
      await plane.pass(100);
      plane.beacon();
    }
    await plane.pass(30);
    expect(plane.reports.at(-1)).toMatchObject({ unfollowed: [7] });
    await plane.pass(100);
    plane.beacon();
    await plane.pass(300);
    expect(plane.reports.at(-1)).toMatchObject({ unfollowed: [] });
  });

  it('take along the requests that still wait for the revision of before', async () => {
    plane.change(routed({ uid: 11, name: 'bee', specIndex: 11, concurrency: 1 }));
    plane.get('/function/bee');
    plane.change(routed({ uid: 11, name: 'bee', revisions: [11, 12], specIndex: 12 }));
    plane.start(12);
    await plane.quiet();
    expect(plane.sandboxes.sent).toEqual(sentTo(12));
  });

  it('are waited for by a data plane that was cut off too: a revision that does not start takes nothing down', async () => {
    await plane.pass(3_000);
    change({ revisions: [7, 12], specIndex: 12 });
    plane.beacon();
    await plane.quiet();
    plane.get('/function/ant');
    expect(plane.sandboxes.sent).toEqual(sentTo(7));
  });
});
