/** No function can take a worker's starts from the others (SQ8 and SQ9 of src/core/worker/start-queue.ts). */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { StartQueue, type Start } from '../../../src/core/worker/start-queue.ts';
import { functionName, sandboxId } from '../../../src/lib/ids.ts';

interface Scene {
  readonly cores: number;
  /** The callers of each other function that has a start queued before the victim's. */
  readonly earlier: readonly number[];
  /** The callers of the flood's starts, which always has some queued. They change after each start. */
  readonly flood: readonly number[];
  /** Each picks the running start that ends next. */
  readonly ends: readonly number[];
}

const scenes = (leastCallers: number): fc.Arbitrary<Scene> =>
  fc.record({
    cores: fc.integer({ min: 1, max: 8 }),
    earlier: fc.array(fc.integer({ min: leastCallers, max: 4 }), { maxLength: 60, size: 'max' }),
    flood: fc.array(fc.integer({ min: 1, max: 1_000_000 }), { minLength: 1 }),
    ends: fc.array(fc.nat(), { minLength: 1 }),
  });

/**
 * The number of starts that begin before the victim's first one.
 * @param later the functions that queue behind it
 */
function startsBefore({ cores, earlier, flood, ends }: Scene, victimsCallers: number, later = 0): number {
  const queue = new StartQueue(cores, () => 0);
  const starts = new Map<string, Start>();
  const add = (name: string, waitingCallers: () => number): void => {
    const sandbox = sandboxId(`${name}-${starts.size}`);
    const start = { sandbox, name: functionName(name), number: 1, waitingCallers };
    starts.set(sandbox, start);
    queue.add(start);
  };
  const running: Start[] = [];
  let begun = 0;
  const addFlood = (): void => add('flood', () => flood[begun % flood.length] ?? 1);
  for (let n = 0; n <= cores; n++) addFlood();
  for (const [n, callers] of earlier.entries()) add(`other${n}`, () => callers);
  add('victim', () => victimsCallers);
  for (let n = 0; n < later; n++) add(`later${n}`, () => 1);
  while (begun < 1_000) {
    for (const sandbox of queue.admit(0)) {
      if (sandbox.startsWith('victim')) return begun;
      running.push(starts.get(sandbox) as Start);
      begun++;
      addFlood();
    }
    const [ended] = running.splice((ends[begun % ends.length] ?? 0) % running.length, 1);
    queue.remove(ended as Start);
  }
  return Infinity;
}

/** In a plain round, each earlier function and the flood have one start before the victim. */
const roundOf = ({ earlier }: Scene): number => earlier.length + 1;

it('a flood delays the first start of a function with one caller by half a round at most', async () => {
  await fc.assert(
    fc.property(scenes(1), (scene) => {
      expect(startsBefore(scene, 1)).toBeLessThanOrEqual(1.5 * roundOf(scene) + 1);
    }),
    { seed: 1 },
  );
});

it('if more functions queue behind it, the flood gets at most 16 further starts in advance', async () => {
  await fc.assert(
    fc.property(scenes(1), fc.nat(100), (scene, later) => {
      expect(startsBefore(scene, 1, later)).toBeLessThanOrEqual(1.5 * roundOf(scene) + 1 + 16);
    }),
    { seed: 1 },
  );
});

it('a start without a caller begins within four rounds', async () => {
  await fc.assert(
    fc.property(scenes(0), (scene) => {
      expect(startsBefore(scene, 0)).toBeLessThan(4 * roundOf(scene));
    }),
    { seed: 1 },
  );
});
