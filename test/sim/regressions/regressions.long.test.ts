/** Each regression seed passes, and fails when its bug is planted again. */
import { afterAll, expect, test } from 'vitest';
import { runSeeds } from '../../mutants/checks.ts';
import { copyTree, plant, removeAllWorkspaces } from '../../mutants/workspace.ts';
import { drawOptions } from '../options.ts';
import { simulate } from '../run.ts';
import { everyFailedSeed } from './seeds.ts';

const tree = copyTree();
afterAll(removeAllWorkspaces);

test.each(everyFailedSeed())(
  'seed $seed ($length): $bug',
  { timeout: 300_000 },
  async ({ seed, length, edit }) => {
    const { violations, story } = await simulate(seed, drawOptions(seed, length));
    expect(violations, story.join('\n')).toEqual([]);

    const withBug = plant({ id: `seed-${seed}`, edits: [edit] }, tree);
    const { kind } = await runSeeds({ length, from: seed, count: 1 }, withBug, { isRough: false });
    expect(kind, 'the seed no longer finds its bug: remove it, and keep a scripted test').toBe('failed');
  },
);
