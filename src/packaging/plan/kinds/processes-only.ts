/**
 * Handles a function that has only background processes, and serves no requests. Either the user has set
 * `web: false`, or the Procfile has no web process, but others.
 *
 * table.ts detects the kind of a project with rows, each of which recognizes a directory and returns the
 * steps to build it. It tries the row of this file in addition to the usual ones. A project whose Procfile
 * has no web process may still have a server, which a usual row detects. `keepsFinding` then decides between
 * the two.
 */
import { basename } from 'node:path';
import { NO_STEPS } from '../steps/step.ts';
import { processLines } from '../../recognize/tasks.ts';
import type { Finding, Row } from './kind.ts';
import type { Project } from '../../recognize/project.ts';
import { hasHandler, hasPage, mayListen } from '../../recognize/application/servers.ts';
import { procfileLine } from '../../recognize/procfile.ts';
import { callsIn } from '../../common/commands/shell-line.ts';
import { withScripts } from '../../recognize/scripts/calls.ts';
import { NAMES_OUTPUT } from '../../common/output-directories.ts';

/**
 * The row for such a function. `kinds` is empty, because no value of `--kind` selects it. It has no steps of
 * its own: tasks/steps.ts adds those that the processes need.
 */
export const processesOnly: Row = {
  kinds: [],
  detect({ request, tasks, directory }) {
    if (request.tasks?.web === false) return { kind: 'program', reason: 'web is false', isDeclared: true };
    const hasProcess = tasks.fromProcfile.some((name) => name !== 'release');
    if (!hasProcess || request.tasks?.web === true || procfileLine(directory) !== undefined) return undefined;
    return { kind: 'procfile', reason: 'the Procfile has no web process', isDeclared: true };
  },
  plan: () => ({
    name: 'background processes',
    steps: NO_STEPS,
    output: { type: 'processes' },
    start: 'no web process',
  }),
};

/**
 * Whether the project is deployed with the web server that a usual row has detected (its finding), although
 * it declares no web process. If the result is false, only its processes run. Unless the user has set `web:
 * false`, any sign of a server is enough.
 */
export async function keepsFinding(project: Project, { kind }: Finding): Promise<boolean> {
  const { deployed, tasks, kind: asked } = project.request;
  // A kind that the user has chosen stays. So does a Dockerfile, whose image the processes run in.
  if (asked !== undefined || kind === 'dockerfile') return true;
  if (tasks?.web === false) return false;
  // A function that is already deployed as another kind keeps serving requests.
  if (deployed !== undefined && deployed.kind !== 'procfile') return true;
  if (!isOnlyProcess(project, kind) || hasPage(project) || (await hasHandler(project))) return true;
  return mayListen(project);
}

/** Whether the code that was detected as the server may really be the code of a background process. */
function isOnlyProcess(project: Project, kind: Finding['kind']): boolean {
  const lines = withScripts(project, processLines(project.tasks.commands).join(' && '));
  const start = project.script('start');
  // A start script is that of a process if a process runs it.
  if (start !== undefined) return kind !== 'site' && lines.includes(start);
  if (kind === 'module' || kind === 'go') return true;
  // The kind is unknown until the project is built. It counts if a process runs a file of the build's output.
  if (kind === undefined) return NAMES_OUTPUT.test(lines);
  const { entry } = project.python;
  // A Python script without any sign of a server counts if a process names it.
  if (kind !== 'python' || entry?.type !== 'script') return false;
  return callsIn(lines)
    .flatMap(({ words }) => words)
    .some((word) => basename(word, '.py') === basename(entry.file, '.py'));
}
