/** Finds out whether a directory with a Lambda project's file also holds an application that runs without that file. */
import { join, resolve } from 'node:path';
import { NEW_FUNCTION } from '../../lib/defaults.ts';
import { isBatonError } from '../../lib/errors.ts';
import { findHandler } from '../formats/lambda-handler.ts';
import { Project } from '../kinds/project.ts';
import { hasHandler, hasListeningModule, serverModuleOf } from '../kinds/servers.ts';
import { findingOf } from '../kinds/table.ts';
import { isCustomRuntime } from './code.ts';
import type { DeclaredFunction } from './declared.ts';

/** Such a start script only emulates AWS. */
const EMULATOR = /\b(?:serverless|sls|sam)\b/;

/** An example is a Flask application behind `serverless-wsgi`. The directory then keeps deploying that application. */
export async function hasOwnApplication(
  shown: string,
  functions: readonly DeclaredFunction[],
): Promise<boolean> {
  const surroundings = (): Promise<never> => Promise.reject(new Error('only a build has surroundings'));
  const project = new Project(shown, resolve(shown), { command: [], surroundings, defaults: NEW_FUNCTION });
  const found = await findingOf(project).catch((error: unknown) => {
    if (!isBatonError(error)) throw error;
  });
  const here = functions.filter(({ directory }) => resolve(directory) === resolve(shown));
  const isHandler = (file: string): boolean =>
    here.some(({ handler }) => findHandler(project.directory, handler)?.file === file);
  const kind = found?.kind;
  if (kind === undefined || kind === 'lambda') return false;
  // The only executable beside such a file is a bootstrap, or a script of the project's own.
  if (kind === 'program') return false;
  if (kind === 'go')
    return functions.length > 0 && !functions.some(({ runtime }) => isCustomRuntime(runtime));
  if (kind === 'python') {
    const { entry } = project.python;
    return entry !== undefined && entry.type !== 'script' && !isHandler(join(project.directory, entry.file));
  }
  if (kind !== 'module') return !EMULATOR.test(project.script('start') ?? '');
  const file = await serverModuleOf(project);
  if (file === undefined || isHandler(resolve(file))) return false;
  return hasListeningModule(project) || (await hasHandler(project));
}
