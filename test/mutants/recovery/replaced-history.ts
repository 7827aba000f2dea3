/** Bugs that show only when the replicas' log is replaced. */
import type { Edit, Mutant } from '../mutant.ts';

const mutant = (id: string, title: string, edit: Edit): Mutant => ({
  id,
  group: 'recovery',
  title,
  source: 'own',
  edits: [edit],
  checks: ['tests'],
  tests: ['test/sim/disasters.test.ts'],
});

export const replacedHistory: readonly Mutant[] = [
  mutant('ids-from-the-log', 'a revision gets the id of one that a replaced log had', {
    file: 'src/control-plane/functions/revision-ids.ts',
    find: "if (command.kind !== 'put-function' && command.kind !== 'restore-revision') return command;",
    replace:
      "if (nonce >= 0 || (command.kind !== 'put-function' && command.kind !== 'restore-revision')) return command;",
  }),
  mutant('used-term-kept', 'a leader stays in a term that another has used', {
    file: 'src/core/leader/used-terms.ts',
    find: 'fence.term === own.term && isAhead',
    replace: 'fence.term === own.term && isAhead && own.term < 0',
  }),
  mutant('lower-fence-unreported', 'workers and data planes ignore a lower term for ever', {
    file: 'src/core/model/messages/lower-beacons.ts',
    find: 'count % REPORT_EVERY === 0',
    replace: 'count % REPORT_EVERY < 0',
  }),
  mutant('replaced-table-kept', 'a data plane keeps the functions of a replaced log', {
    file: 'src/core/dispatch/spec-replica.ts',
    find: 'this.#contradictions === CONTRADICTIONS',
    replace: 'this.#contradictions === -CONTRADICTIONS',
  }),
];
