/** Bugs of a request's attempts. */
import type { Mutant } from './mutant.ts';

export const attempts: readonly Mutant[] = [
  {
    id: 'delete-repeated-after-silence',
    group: 'attempts',
    title: 'a DELETE is repeated while a paused host can still run its first attempt (AT3)',
    source: 'own',
    edits: [{ file: 'src/core/dispatch/retry-table.ts', find: "'TRACE'", replace: "'TRACE', 'DELETE'" }],
    checks: ['effects'],
  },
  {
    id: 'canceled-at-suspicion',
    group: 'attempts',
    title: 'a suspicion discards a running GET, and starts it again (AT4)',
    source: 'own',
    edits: [
      {
        file: 'src/core/dispatch/attempts.ts',
        find: "this.#enter('queued', { kind: 'hedge', id: this.#phases.length })",
        replace:
          "[...this.#cancelAllBut(undefined), ...this.#enter('queued', { kind: 'hedge', id: this.#phases.length })]",
      },
    ],
    checks: ['tests'],
  },
];
