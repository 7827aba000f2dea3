/**
 * Answers questions about a project without packaging it. In goes a path, and out comes one fact. Nothing is
 * built, and the cluster is not asked.
 */
import { join, resolve } from 'node:path';
import { isBatonError } from '../lib/errors.ts';
import { findHandler } from '../lambda-projects/handler.ts';
import { moduleHandler } from './recognize/application/lambda-handler.ts';
import { Project } from './recognize/project.ts';
import { hasHandler, hasListeningModule, serverModuleOf } from './recognize/application/servers.ts';
import { isCustomRuntime, isRunnable } from '../lambda-projects/code.ts';
import type { DeclaredFunction } from '../lambda-projects/declared.ts';

export { configuresWorkers } from './common/commands/gunicorn.ts';
export { shell } from './plan/commands/start-command.ts';
export { managerOf } from './plan/steps/node/package-manager.ts';
export { foreignFileError } from './recognize/platforms/foreign-files.ts';
export { procfileLines } from './recognize/procfile.ts';
export { isWsgi } from './recognize/python/wsgi.ts';
export { scriptsOf } from './recognize/scripts/words.ts';

/** Matches a start script that only emulates AWS. */
const EMULATOR = /\b(?:serverless|sls|sam)\b/;

/**
 * Whether a directory with a Lambda project's file (a SAM template or a serverless.yml) also has an
 * application that runs without that file, such as a Flask application behind `serverless-wsgi`. It runs the
 * usual detection of a project's kind, and checks that the result is not merely one of the file's functions.
 * A Lambda handler counts as an application only if baton can run none of those.
 * @param declared the file's functions, or undefined if it is malformed
 */
export async function hasOwnApplication(
  shown: string,
  declared: readonly DeclaredFunction[] | undefined,
): Promise<boolean> {
  const functions = declared ?? [];
  const mayBeHandler = declared?.some(isRunnable) === false;
  const surroundings = (): Promise<never> => Promise.reject(new Error('only a build has surroundings'));
  const project = new Project(shown, resolve(shown), { command: [], surroundings });
  // The table imports all of planning, which the other questions do not need.
  const { findingOf } = await import('./plan/kinds/table.ts');
  const found = await findingOf(project).catch((error: unknown) => {
    if (!isBatonError(error)) throw error;
  });
  const here = functions.filter(({ directory }) => resolve(directory) === resolve(shown));
  const isHandler = (file: string): boolean =>
    here.some(({ handler }) => findHandler(project.directory, handler)?.file === file);
  const kind = found?.kind;
  if (kind === 'lambda') return mayBeHandler;
  // The kind `program` is a directory's only executable. Beside such a file, that is a Lambda `bootstrap` or
  // a helper, and no application.
  if (kind === undefined || kind === 'program') return false;
  // A Go module is an application of its own if none of the file's functions has a runtime for compiled code.
  if (kind === 'go')
    return functions.length > 0 && !functions.some(({ runtime }) => isCustomRuntime(runtime));
  if (kind === 'python') {
    const { entry } = project.python;
    return entry !== undefined && entry.type !== 'script' && !isHandler(join(project.directory, entry.file));
  }
  if (kind !== 'module') return !EMULATOR.test(project.script('start') ?? '');
  const file = await serverModuleOf(project);
  if (file === undefined) return false;
  if (mayBeHandler && (await moduleHandler(file)) !== undefined) return true;
  if (isHandler(resolve(file))) return false;
  return hasListeningModule(project) || (await hasHandler(project));
}
