/** Bugs of asynchronous calls. The simulator's properties (test/sim/calls/witness.ts) catch them. */
import type { Edit, Mutant } from './mutant.ts';

function mutant(id: string, title: string, edit: Edit, source = 'own'): Mutant {
  return { id, group: 'calls', title, source, edits: [edit], checks: ['tests'] };
}

export const calls: readonly Mutant[] = [
  mutant('accepted-without-acknowledgement', 'a submit whose write timed out is answered with 202', {
    file: 'src/data-plane/calls/submissions.ts',
    find: 'records.write({ ...head, seq }, { request }, isPatient);',
    replace:
      "records.write({ ...head, seq }, { request }, () => !isPatient()).catch(() => ({ kind: 'written', head }) as const);",
  }),
  mutant(
    'long-call-delivered-again',
    'a data plane leaves running calls out of its answer to a roll call, so a long call is assigned again',
    {
      file: 'src/data-plane/calls/runner.ts',
      find: '[...this.#runs.keys()]',
      replace: '[...this.#runs].flatMap(([id, run]) => (run.seq === run.assigned.seq ? [id] : []))',
    },
    'openfaas/faas#1108',
  ),
  mutant('sent-after-lost-claim', 'a call is sent although its claim lost to a cancel or to another claim', {
    file: 'src/data-plane/calls/run.ts',
    find: "if (written?.kind === 'written') this.#acquisition = written.head;",
    replace: "this.#acquisition = written?.kind === 'written' ? written.head : head;",
  }),
  mutant('outcome-sent-twice', 'a new leader sends an outcome to onSuccess again, under another id', {
    file: 'src/control-plane/calls/settlement.ts',
    find: "['outcome', ended.id, `${ended.seq}`]",
    replace: 'undefined',
  }),
  mutant('cancel-replaces-result', 'a cancel replaces the record of a call that has just ended', {
    file: 'src/calls/records.ts',
    find: 'while (head !== undefined && isOpen(head)) {',
    replace: "while (head !== undefined && head.state !== 'cancelled') {",
  }),
];
