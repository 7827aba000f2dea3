import { expect } from 'vitest';
import { drawOptions } from '../options.ts';
import { simulate } from '../run.ts';

/** No seed may break a promise, and together they must have had all kinds of commands. */
export async function assertTasksKept(from: number, runs: number): Promise<void> {
  const seen = new Set<string>();
  for (let seed = from; seed < from + runs; seed++) {
    const { violations, story, tasks = {} } = await simulate(seed, drawOptions(seed, 'tasks'));
    expect(violations, `npm run sim -- --length tasks --seed ${seed}\n${story.join('\n')}`).toEqual([]);
    for (const what of Object.keys(tasks)) seen.add(what);
  }
  expect([...seen]).toEqual(
    expect.arrayContaining(['run', 'release', 'process', 'read', 'deployed', 'failed']),
  );
}
