/** Functions at scale zero wait for full workers, whose places become free one by one. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Stage } from '../../unit/leader/stage.ts';

type Waiter = 'caller' | 'job';

interface Rush {
  readonly slots: readonly number[];
  /** In the order of their arrival. */
  readonly waiters: readonly Waiter[];
  /** A place becomes free because its function is deleted, and not because that is idle. */
  readonly deletes: boolean;
}

const rushes: fc.Arbitrary<Rush> = fc.record({
  slots: fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 1, maxLength: 2 }),
  waiters: fc.array(fc.constantFrom('caller', 'job'), { minLength: 6, maxLength: 10 }),
  deletes: fc.boolean(),
});

/** @returns the waiters in the order in which they got their sandboxes */
function play({ slots, waiters, deletes }: Rush): string[] {
  const stage = new Stage().reconstructed();
  for (const [i, sandboxes] of slots.entries()) stage.worker(`w${i}`, { capacity: { sandboxes } });
  const arrive = (name: string): void => {
    const { revision } = stage.put(name, 0, { scaling: { max: 1, stableWindowMs: 60_000 } });
    const calls = Number(name.startsWith('job'));
    stage.loads = [...stage.loads, { revision, inFlight: 0, queued: 1, calls, queuedCalls: calls }];
  };
  const places = slots.reduce((a, b) => a + b);
  for (let i = 0; i < places; i++) arrive(`first-${i}`);
  stage.run(100);
  for (const [i, waiter] of waiters.entries()) arrive(`${waiter}-${i}`);
  stage.run(500);
  const started = (): string[] =>
    stage.events.filter(({ event }) => event === 'placed').map((one) => one.function);
  for (const i of waiters.keys()) {
    const name = started()[i] ?? '';
    stage.loads = stage.loads.filter(({ revision }) => revision !== stage.record(name).revisions[0]?.id);
    if (deletes) stage.delete(name);
    stage.run(400);
  }
  return started()
    .slice(places)
    .map((name) => name.replace(/-\d+$/, ''));
}

it('a waiting caller goes before queued calls, which get every fourth place', async () => {
  const property = fc.property(rushes, (rush) => {
    const callers = rush.waiters.filter((one) => one === 'caller');
    const jobs = rush.waiters.filter((one) => one === 'job');
    const expected = rush.waiters.flatMap(() => [...callers.splice(0, 3), ...jobs.splice(0, 1)]);
    expect(play(rush)).toEqual(expected);
  });
  await fc.assert(property, { seed: 1, numRuns: 15 });
});
