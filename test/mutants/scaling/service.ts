/**
 * Bugs by which a command or a stream takes a function down. Each names the rule of
 * test/sim/service/rules/judge.ts that it breaks.
 */
import type { Edit, Mutant } from '../mutant.ts';

const AWAITED = 'src/core/leader/sandboxes/awaited.ts';

function mutant(id: string, title: string, edit: Edit): Mutant {
  const tests = [
    'test/sim/service/scenarios.test.ts',
    'test/sim/service/service.test.ts',
    'test/sim/handovers/handovers.test.ts',
  ];
  return { id, group: 'placement', title, source: 'own', edits: [edit], checks: ['tests'], tests };
}

export const service: readonly Mutant[] = [
  mutant('streams-before-callers', 'SERVED: a stream keeps the room for which its function’s callers wait', {
    file: AWAITED,
    find: 'overdue.slice(0, MAX_LISTED);',
    replace: 'overdue.slice(MAX_LISTED);',
  }),
  mutant('need-takes-last-sandbox', 'UNCUT: a neighbour’s need withdraws a last sandbox that has a stream', {
    file: 'src/core/leader/sandboxes/surplus.ts',
    find: 'if (mustServeOn(s, placed, live))',
    replace: 'if (mustServeOn(s, placed, live) && s.nowMs < 0)',
  }),
  mutant('closes-at-once', 'OPEN: a sandbox is withdrawn for its successor before its work has ended', {
    file: 'src/core/leader/sandboxes/closing.ts',
    find: 'return serving.length === 0 ||',
    replace: 'return serving.length >= 0 ||',
  }),
  mutant('traffic-cuts-writes', 'LOST: a change of traffic cuts requests like a rollback', {
    file: 'src/core/leader/sandboxes/uses.ts',
    find: 'node !== undefined && isRolledBack(s, node)',
    replace: 'node !== undefined && (isRolledBack(s, node) || node.percent === 0)',
  }),
  mutant('secret-starts-twice', 'ONCE: the trial of a secret does not become the serving sandbox', {
    file: 'src/core/leader/rollouts/outdated.ts',
    find: '    adoptTrial(s, node);',
    replace: '    if (s.nowMs < 0) adoptTrial(s, node);',
  }),
  mutant('stream-keeps-a-full-worker', 'SERVED: on full workers, a stream puts a neighbour off for ever', {
    file: 'src/core/leader/capacity/turns.ts',
    find: 'boolean => load <= streams;',
    replace: 'boolean => load < streams;',
  }),
  mutant('no-fallback', 'SERVED: the code that served before does not start when the chosen code fails', {
    file: 'src/core/leader/rollouts/fallback.ts',
    find: 'return awaitedOf(s, node.record).filter((next) => isStuck(s, next));',
    replace: 'return awaitedOf(s, node.record).filter((next) => isStuck(s, next) && !next.hasFailed);',
  }),
];
