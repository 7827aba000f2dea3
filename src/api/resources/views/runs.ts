/**
 * Converts the leader's rows for runs and processes to API messages and problems, for the API's handlers. A
 * run is a one-off or release command, and a process is a function's command that runs in the background.
 */
import type { ProcessRow, RunRow } from '../../../core/leader/types.ts';
import { hasRole, type ApiToken } from '../../../core/model/cluster/token.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';

/**
 * Returns a run's message. A token with the role `view` sees only the program, because arguments may contain
 * passwords.
 */
export function runView({ id, worker, task, request, state, reason }: RunRow, by: ApiToken): api.Run {
  return {
    id,
    function: task.function,
    worker,
    kind: task.kind,
    revision: task.number,
    command: hasRole(by, 'deploy') ? task.command : programOf(task.command),
    state: state === 'created' ? 'starting' : state,
    reason,
    token: request.token,
    createdMs: request.wallMs,
    attached: request.isAttached,
  };
}

/**
 * Returns the program of a shell command, which is its first word after any `NAME=VALUE`. A value with quotes
 * or a substitution may contain spaces, so its end is not known. The variable's name is then returned
 * instead, so that no part of the value is shown.
 */
export const programOf = (command: string): string =>
  /^(?:\w+=[^\s'"`\\({]*\s+)*([^\s=]*)/.exec(command)?.[1] ?? '';

/** Returns the message for a command of which this leader has no record. */
export function unknownRun(known: Pick<api.Run, 'id' | 'function' | 'worker' | 'kind'>): api.Run {
  return {
    ...known,
    revision: 0,
    command: '',
    state: 'unknown',
    reason: '',
    token: '',
    createdMs: 0,
    attached: false,
  };
}

/** Removes the processes' output, which would make a list grow with every failed process. */
export const withoutLogs = (rows: readonly ProcessRow[]): api.ProcessState[] =>
  rows.map((row) => ({ ...row, log: '' }));

export function processProblem({
  function: name,
  name: process,
  ...row
}: ProcessRow): api.Problem | undefined {
  const subject = `process ${process} of ${name}`;
  const problem = { kind: 'process', subject: `${name}/${process}`, severity: 'warning' };
  if (row.state === 'failing') {
    const message = `${subject} has exited ${row.failures} times in a row (${row.reason})`;
    return { ...problem, message, hint: `baton logs ${name} shows its output` };
  }
  if (row.state !== 'waiting') return undefined;
  const message = `${subject} has ${row.running} of ${row.count} instances: ${row.reason}`;
  return { ...problem, message, hint: 'make room, or lower its count' };
}
