/** A data plane that is behind the leader, and requests for routed hosts. */
import { expect, it } from 'vitest';
import { ant, Plane } from './plane-fixture.ts';

/** The leader's lookups report the index 20. */
const withRoute = { ...ant(7), specIndex: 20, settings: { routes: ['shop.test/api'] } };

it('holds requests for an unknown host until its table is as new as the leader’s, with one query for all', async () => {
  const plane = await Plane.open();
  plane.start(7);
  plane.get('/', 'first.test');
  const answers = [plane.get('/api', 'shop.test'), plane.get('/', 'shop.test'), plane.get('/', 'other.test')];
  await plane.pass(100);
  expect(answers.flat()).toEqual([]);
  plane.change(withRoute);
  await plane.pass(100);
  expect(plane.sandboxes.sent).toHaveLength(1);
  expect(answers.flat()).toMatchObject([
    { status: 404, message: 'no route of shop.test matches this path' },
    { status: 404 },
  ]);
  expect(plane.lookups).toHaveLength(2);
});

it.each(['10.0.0.1', '[::ffff:10.0.0.1]', ''])(
  'does not ask the leader about the host "%s"',
  async (host) => {
    const plane = await Plane.open();
    expect(plane.get('/', host)).toMatchObject([{ status: 404 }]);
  },
);
