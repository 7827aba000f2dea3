/**
 * Bugs in the order of commands. Unless it names other tests, each breaks the property of
 * test/sim/order/play.ts.
 */
import type { Edit, Mutant } from '../mutant.ts';

const TABLE = 'src/core/metadata/order-table.ts';

const mutant = (id: string, title: string, edit: Edit): Mutant => ({
  id,
  group: 'raft',
  title,
  source: 'own',
  edits: [edit],
  checks: ['tests'],
  tests: ['test/sim/order/latest.test.ts'],
});

export const order: readonly Mutant[] = [
  mutant('order-by-arrival', 'the command that ends last wins, although it began first', {
    file: 'src/control-plane/functions/command-order.ts',
    find: 'Math.min(begunAt ?? startedAt ?? arrival, arrival)',
    replace: 'Math.max(begunAt ?? startedAt ?? arrival, arrival)',
  }),
  {
    ...mutant(
      'order-skips-unchanged',
      'a revert that changes nothing is undone by the deployment that it reverts',
      {
        file: TABLE,
        find: 'else if (order !== undefined) {',
        replace: 'else if (order !== undefined && before !== after) {',
      },
    ),
    // The few seeds of the short run draw no such revert.
    tests: ['test/sim/order/scenarios.test.ts'],
  },
  {
    ...mutant('order-checked-late', 'an overtaken deployment runs its release command', {
      file: 'src/control-plane/functions/preparation.ts',
      find: '      if (!isUndecided()) this.#demandApplicable(request, attempt);\n    };',
      replace: '    };',
    }),
    // The few seeds of the short run do not draw this overlap.
    tests: ['test/sim/order/scenarios.test.ts'],
  },
];
