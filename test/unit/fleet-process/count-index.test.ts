/** Which workers claim a revision: the same as walking the fleet, whatever happened before. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CountIndex, type Reporter } from '../../../src/core/leader/cluster/count-index.ts';
import { revisionId } from '../../../src/lib/ids.ts';

const REVISIONS = [1, 2, 3].map((id) => revisionId(id));

it('finds those that claim it and have shown no inventory', async () => {
  const step = fc.record({
    worker: fc.nat(3),
    hasInventory: fc.boolean(),
    counted: fc.subarray(REVISIONS),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const index = new CountIndex<{ view: Reporter['view'] }>();
      const workers: { view: Reporter['view'] }[] = Array.from({ length: 4 }, () => ({
        view: { hasInventory: false, counts: [] },
      }));
      for (const { worker: at, hasInventory, counted } of steps) {
        const worker = workers[at];
        if (worker === undefined) continue;
        const counts = counted.map((revision) => ({ revision, starting: 0, ready: 1 }));
        worker.view = { hasInventory, counts };
        index.update(worker);
        for (const id of REVISIONS) {
          const walked = workers.filter(
            ({ view }) => !view.hasInventory && view.counts.some((count) => count.revision === id),
          );
          expect(new Set(index.of(id))).toEqual(new Set(walked));
        }
      }
    }),
    { seed: 7, numRuns: 200 },
  );
});
