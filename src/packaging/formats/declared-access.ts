/** Finds the access rules that another platform's file has for code which is deployed without that file. */
import { dirname, join, relative, resolve } from 'node:path';
import { isBatonError } from '../../lib/errors.ts';
import { contains } from '../files/left-out.ts';
import { statOf } from '../files/source.ts';
import { codeOf, isRunnable } from '../lambda-projects/code.ts';
import type { DeclaredFunction } from '../lambda-projects/declared.ts';
import { lambdaFileIn, readLambdaProject } from '../lambda-projects/project.ts';
import { findHandler } from './lambda-handler.ts';
import { containerFunctionsOf } from './container-files.ts';

/** The code of a SAM function is often in a directory such as `src/handlers/orders`. */
const PARENTS = ['.', '..', '../..', '../../..'];

/**
 * @param handler undefined: the code is no Lambda function. Empty: it is a client of the Runtime API
 * @returns the reason why a new function must not be public, if there is one
 */
export function reasonToClose(path: string, handler: string | undefined): string | undefined {
  const directory = statOf(path)?.isDirectory() === true ? resolve(path) : dirname(resolve(path));
  const files = PARENTS.flatMap((parent) => lambdaFileIn(join(directory, parent)) ?? []);
  const reasons = files.map((file) => reasonIn(relative('.', file), directory, handler));
  const service = containerFunctionsOf(path).find(({ closedBy }) => closedBy !== undefined);
  const ofService = service && `${relative('.', service.file)} keeps it private, by ${service.closedBy}`;
  return reasons.find((reason) => reason !== undefined) ?? ofService;
}

function reasonIn(file: string, directory: string, handler: string | undefined): string | undefined {
  try {
    const functions = functionsFor(readLambdaProject(file)?.functions ?? [], directory, handler);
    const routes = functions.flatMap((one) => [...one.routes, ...(one.url ? [one.url] : [])]);
    // Without the file, the function would serve every path.
    const guarded = routes.find(({ isProtected }) => isProtected);
    if (guarded !== undefined) return `${file} protects ${guarded.method} ${guarded.path}`;
    const isJob = handler !== undefined && functions.length > 0 && routes.length === 0;
    return isJob ? `${file} gives it no HTTP route` : undefined;
  } catch (error) {
    if (!isBatonError(error)) throw error;
    return handler === undefined ? undefined : `its access rules cannot be read (${error.message})`;
  }
}

/** The declared functions that may be this code. */
function functionsFor(
  all: readonly DeclaredFunction[],
  directory: string,
  handler: string | undefined,
): readonly DeclaredFunction[] {
  // A server may be the application that a function in one of its subdirectories wraps.
  if (!handler) return all.filter((one) => contains(directory, resolve(one.directory)));
  const own = identityOf(directory, handler);
  const same = all.filter((one) => {
    const code = codeOf(one);
    return identityOf(one.directory, (typeof code === 'object' && code.handler) || one.handler) === own;
  });
  // The file does not say where the sources of an image or an archive are.
  return same.length > 0 ? same : all.filter((one) => !isRunnable(one));
}

/** The same for `src/app.run` in a directory, and `app.run` in its `src`. */
function identityOf(directory: string, handler: string): string {
  const file = findHandler(resolve(directory), handler)?.file ?? resolve(directory, handler);
  return `${file} ${handler.split('.').at(-1)}`;
}
