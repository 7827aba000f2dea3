import { expect } from 'vitest';
import { drawOptions } from '../options.ts';
import { simulate } from '../run.ts';

/** No seed may break a promise, and together they must have committed changes of every kind. */
export async function assertChangesAreSafe(seeds: number): Promise<void> {
  const committed = new Set<string>();
  for (let seed = 1; seed <= seeds; seed++) {
    const { violations, story, changes = {} } = await simulate(seed, drawOptions(seed, 'membership'));
    expect(violations, `npm run sim -- --length membership --seed ${seed}\n${story.join('\n')}`).toEqual([]);
    for (const [kind, count] of Object.entries(changes)) if (count > 0) committed.add(kind);
  }
  expect([...committed]).toEqual(expect.arrayContaining(['added', 'promoted', 'removed', 'uploads']));
}
