/** The reserve of stem cells costs nobody anything (RV1 to RV3 of src/core/worker/spare-cells.ts). */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ExpectedCells, roomForSpare } from '../../../src/core/worker/spare-cells.ts';

const CELL_MIB = 16;
const TOTAL_MIB = 32_768;

/** A host between two readings. Its free memory and processes are those without any spare cell. */
const moment = fc.record({
  freeMiB: fc.nat(TOTAL_MIB),
  freeProcesses: fc.nat(32_768),
  growthMiB: fc.nat(8_192),
  unusedMiB: fc.integer({ min: -1_000, max: 8_192 }),
  handlers: fc.nat(300),
});

it('workers that each see only their own cells stay within the bounds of their host together', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), fc.array(moment, { minLength: 1 }), (count, moments) => {
      const workers = Array.from({ length: count }, () => ({ cells: 0, expected: new ExpectedCells() }));
      const all = (): number => workers.reduce((sum, { cells }) => sum + cells, 0);
      for (const [second, { freeMiB, freeProcesses, growthMiB, unusedMiB, handlers }] of moments.entries()) {
        for (const worker of workers) {
          const others = all() - worker.cells;
          const room = roomForSpare({
            host: { totalMiB: TOTAL_MIB, availableMiB: freeMiB - others * CELL_MIB, sandboxesMiB: 0 },
            growthMiB,
            freeProcesses: freeProcesses - others * 13,
            freePorts: 10_000,
            descriptors: 65_536,
            unused: { memoryMiB: unusedMiB, sandboxes: 256 },
            workers: count,
            cellMiB: CELL_MIB,
          });
          worker.expected.update(handlers, second * 1_000);
          const { fillTo, most } = worker.expected.bounds(0, room);
          expect(fillTo).toBeLessThanOrEqual(most);
          worker.cells = Math.max(fillTo, Math.min(most, worker.cells));
          expect(worker.cells * CELL_MIB).toBeLessThanOrEqual(Math.max(0, unusedMiB));
        }
        expect(all() * CELL_MIB).toBeLessThanOrEqual(
          Math.min(freeMiB / 10, Math.max(0, freeMiB - growthMiB)),
        );
        expect(all() * 13).toBeLessThanOrEqual(
          Math.min(freeProcesses / 10, Math.max(0, freeProcesses - 1_024)),
        );
      }
    }),
    { seed: 1, numRuns: 500 },
  );
});
