/**
 * `recover --force` may go back in the log: indexes that were given out are given out again, and must not
 * lead to the wrong program.
 */
import { expect, it } from 'vitest';
import { Stage } from './stage.ts';

it('a sandbox of a registration that was lost is not taken for one of the function that has its index now', () => {
  const stage = new Stage().reconstructed();
  stage.worker('w1');
  stage.put('kept', 1);
  const snapshot = stage.snapshot();
  stage.put('lost-too', 1);
  stage.put('lost', 1);
  const lostIndex = stage.record('lost').specIndex;
  stage.run(1_000);
  const old = stage.leader.sandboxes().filter((row) => row.function.startsWith('lost'));
  stage.recover(snapshot);
  stage.put('other', 1);
  expect(stage.record('other').specIndex).toBe(lostIndex);
  stage.run(5_000);
  const serving = stage.leader.sandboxes().filter(({ state }) => state === 'ready');
  expect(serving.map((row) => row.function).sort()).toEqual(['kept', 'other']);
  expect(old).toHaveLength(2);
  for (const { id } of old) expect(serving.map((row) => row.id)).not.toContain(id);
  expect(
    stage.events.filter(
      ({ event, subject }) => event === 'withdrawn' && !old.some(({ id }) => id === subject),
    ),
    'what is not lost stays',
  ).toEqual([]);
});

it('a sandbox of a revision that was lost is not taken for one of the revision that has its number now', () => {
  const stage = new Stage().reconstructed();
  stage.worker('w1');
  stage.put('hello', 1);
  const snapshot = stage.snapshot();
  for (const timeoutMs of [7_000, 8_000]) stage.put('hello', 1, { routing: { timeoutMs } });
  stage.run(1_000);
  const [old] = stage.leader.sandboxes();
  stage.recover(snapshot);
  stage.run(5_000);
  for (const timeoutMs of [9_000, 10_000]) stage.put('hello', 1, { routing: { timeoutMs } });
  stage.run(5_000);
  const serving = stage.leader.sandboxes().filter(({ state }) => state === 'ready');
  expect(serving.map(({ number }) => number)).toEqual([3]);
  expect(serving[0]?.id).not.toBe(old?.id);
});
