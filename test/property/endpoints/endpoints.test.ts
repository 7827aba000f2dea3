/**
 * The specification of a data plane's subscription to endpoints (src/core/endpoints). The leader publishes
 * each change in a numbered batch, and each data plane applies the batches to its copy of the table.
 *
 * Three examples state the central rules. The property then checks the rules of endpoint-replica.ts over
 * random histories (world.ts).
 */
import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { step, World, type Step } from './world.ts';

const PULL: readonly Step[] = [{ do: 'take-snapshot' }, { do: 'snapshot', copy: 0, pick: 0 }];
const BEACON: Step = { do: 'beacon', copy: 0 };
/** The leader publishes its changes, and the first data plane receives that batch. */
const RECEIVE: readonly Step[] = [{ do: 'publish' }, { do: 'next', copy: 0 }];
const put = (sandbox: number): Step => ({ do: 'put', sandbox, address: sandbox });

describe('a data plane’s copy of the endpoints', () => {
  let world: World;

  /** Plays the steps, and returns the sandboxes that the first data plane then uses. */
  function play(...steps: Step[]): string[] {
    world.snapshots.length = 0;
    for (const s of steps) world.apply(s);
    return [...(world.copies[0]?.used.keys() ?? [])].sort();
  }

  beforeEach(() => {
    world = new World();
    expect(play(put(1), { do: 'end-reconstruction' }, ...PULL)).toEqual(['s-1']);
  });

  it('follows each change that the leader publishes, without a snapshot', () => {
    expect(play(put(3), ...RECEIVE)).toEqual(['s-1', 's-3']);
    expect(play({ do: 'withdraw', sandbox: 1 }, ...RECEIVE, BEACON)).toEqual(['s-3']);
    expect(world.pulls).toBe(0);
  });

  it('pulls a snapshot when a beacon shows that it has missed a change', () => {
    expect(play(put(3), { do: 'withdraw', sandbox: 1 }, BEACON)).toEqual(['s-1']);
    expect(world.pulls).toBe(1);
    expect(play(...PULL)).toEqual(['s-3']);
  });

  it('keeps an endpoint that a new leader does not know, until that leader’s reconstruction has ended', () => {
    expect(play({ do: 'elect', recovered: false }, put(3), BEACON, ...PULL)).toEqual(['s-1', 's-3']);
    expect(play({ do: 'end-reconstruction' }, BEACON, ...PULL)).toEqual(['s-3']);
  });
});

describe('in any history of failovers, lost messages and restarts', () => {
  it('each copy obeys the rules of the table at every step, and finally equals the leader’s table', async () => {
    let pulls = 0;
    await fc.assert(
      fc.property(fc.array(step, { minLength: 10, maxLength: 80, size: 'max' }), (steps) => {
        const world = new World();
        for (const s of steps) {
          world.apply(s);
          world.check();
        }
        world.quiesce();
        pulls += world.pulls;
      }),
      { seed: 61, numRuns: 300 },
    );
    expect(pulls).toBeGreaterThan(300);
  });
});
