/**
 * Has the row of the table of project kinds (table.ts) for a function with background processes and no web
 * process. Either the key `web` is false, or the Procfile has only other processes. In the second case the
 * project may still have a server, so table.ts weighs this row against the detected one with `keepsFinding`.
 */
import { basename } from 'node:path';
import { NO_STEPS } from '../builds/step.ts';
import { ownFiles } from '../files/own-files.ts';
import { codeOf } from '../files/source.ts';
import { processLines } from '../tasks/commands.ts';
import { withScripts } from '../tasks/lines.ts';
import type { Finding, Row } from './kind.ts';
import type { Project } from './project.ts';
import { hasHandler, hasPage } from './servers.ts';
import { procfileLine } from '../programs/procfile.ts';
import { callsIn } from '../programs/shell-line.ts';

const SOURCE = /\.(?:[cm]?[jt]sx?|py|go)$/;
/** Matches source code that may listen on a port. Gin is named because it reads PORT by itself. */
const MAY_LISTEN = /\bPORT\b|\.listen\(|\bListen(?:AndServe\w*)?\(|\bserve\w*\(|gin-gonic|\.Start\(":/;
const NAMES_OUTPUT = /\b(?:dist|build|out|lib)\//;

/** This row has no steps of its own: tasks/steps.ts adds those that its commands need. */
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
 * Whether the table's finding stays although the project declares no web process. Any sign of a server is
 * enough.
 */
export async function keepsFinding(project: Project, { kind }: Finding): Promise<boolean> {
  const { deployed, tasks, kind: asked } = project.request;
  if (asked !== undefined || kind === 'dockerfile') return true;
  if (tasks?.web === false) return false;
  if (deployed !== undefined && deployed.kind !== 'procfile') return true;
  if (!isOnlyProcess(project, kind) || hasPage(project) || (await hasHandler(project))) return true;
  return ownFiles(project.directory).files.some((file) => SOURCE.test(file) && MAY_LISTEN.test(codeOf(file)));
}

/** Whether the program that the table has found may be that of a process. */
function isOnlyProcess(project: Project, kind: Finding['kind']): boolean {
  const lines = withScripts(project, processLines(project.tasks.commands).join(' && '));
  const start = project.script('start');
  if (start !== undefined) return kind !== 'site' && lines.includes(start);
  if (kind === 'module' || kind === 'go') return true;
  if (kind === undefined) return NAMES_OUTPUT.test(lines);
  const { entry } = project.python;
  if (kind !== 'python' || entry?.type !== 'script') return false;
  return callsIn(lines)
    .flatMap(({ words }) => words)
    .some((word) => basename(word, '.py') === basename(entry.file, '.py'));
}
