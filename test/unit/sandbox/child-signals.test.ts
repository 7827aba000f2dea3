/** Which children of a program with older defaults get the stop signal, and when. */
import { expect, it } from 'vitest';
import { childRuleOf, childSteps } from '../../../src/sandbox/process/child-signals.ts';
import type { TreeProcess } from '../../../src/sandbox/process/process-tree.ts';
import { functionSpec } from '../../fixtures/functions.ts';

const LATE_MS = 27_000;

interface Situation {
  readonly parent?: string;
  readonly child?: Partial<TreeProcess>;
  readonly isTask?: boolean;
  readonly signalChildren?: boolean;
}

it.each<[string, Situation, number | undefined]>([
  ['a server’s child with a handler gets it early', {}, 1_000],
  ['one without a handler may finish its work', { child: { handles: false } }, LATE_MS],
  ['so may one in its own process group', { child: { group: 2 } }, LATE_MS],
  ['so may a job of Celery beside a server', { parent: 'python\0.venv/bin/celery\0worker\0' }, LATE_MS],
  ['so may the child of a background process', { isTask: true }, LATE_MS],
  ['the key sends it at once', { isTask: true, signalChildren: true }, 0],
  ['the key withholds it', { signalChildren: false }, undefined],
])('%s', (_title, { parent = 'node', child, isTask = false, signalChildren }, afterMs) => {
  const job: TreeProcess = { pid: 2, group: 1, line: 'job', handles: true, children: () => [], ...child };
  const program: TreeProcess = { pid: 1, group: 1, line: parent, handles: true, children: () => [job] };
  const rule = childRuleOf({ ...functionSpec().sandbox, defaults: '0.5', signalChildren }, isTask);
  const steps = childSteps({ rule, lateMs: LATE_MS, log: () => undefined });
  expect(steps.find(({ take }) => take([program], new Set()).includes(job))?.afterMs).toBe(afterMs);
});
