/** Finds the access rules that another platform's file has for code which is deployed without that file. */
import { dirname, join, relative, resolve } from 'node:path';
import { isBatonError } from '../../lib/errors.ts';
import { statOf } from '../files/source.ts';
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
    const own = handler ? identityOf(directory, handler) : undefined;
    const functions = (readLambdaProject(file)?.functions ?? []).filter((one) =>
      own === undefined
        ? resolve(one.directory) === directory
        : identityOf(one.directory, one.handler) === own,
    );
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

/** The same for `src/app.run` in a directory, and `app.run` in its `src`. */
function identityOf(directory: string, handler: string): string {
  const file = findHandler(resolve(directory), handler)?.file ?? resolve(directory, handler);
  return `${file} ${handler.split('.').at(-1)}`;
}
