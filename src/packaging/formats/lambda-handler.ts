/**
 * Finds the file of an AWS Lambda handler. A handler's name has AWS's form: the file without its extension, a
 * dot, and the function.
 *
 * The user may name it with the setting `lambda.handler`. Otherwise it is detected in the entry module of a
 * Node project, if that has no default export. In Python, sources.ts looks in lambda_function.py, app.py,
 * main.py, handler.py and index.py. Without a local python3, only lambda_function.lambda_handler is found.
 */
import { basename, extname, join } from 'node:path';
import { MODULE_EXTENSIONS } from '../node/manifest.ts';
import { LAMBDA_NAMES, ModuleSyntax } from '../node/module-syntax.ts';
import { invalidPath, statOf } from '../files/source.ts';

export interface LambdaHandler {
  /** The absolute path of the handler's file. */
  readonly file: string;
  readonly name: string;
}

/** Returns the handler with a name such as `app.handler`, or undefined if its file does not exist. */
export function findHandler(directory: string, name: string): LambdaHandler | undefined {
  const [, module = ''] = /^((?:.*\/)?[^./]+)\./.exec(name) ?? [];
  const python = name.slice(0, name.lastIndexOf('.')).replaceAll('.', '/');
  const file = [
    ...MODULE_EXTENSIONS.map((extension) => module + extension),
    `${python}.py`,
    `${python}/__init__.py`,
  ]
    .map((path) => join(directory, path))
    .find((path) => statOf(path)?.isFile() === true);
  return file === undefined ? undefined : { file, name };
}

/**
 * Returns the handler that the user has named.
 * @throws BatonError `invalid-argument` if its file does not exist
 */
export function namedHandler(shown: string, directory: string, name: string): LambdaHandler {
  const found = findHandler(directory, name);
  if (found !== undefined) return found;
  throw invalidPath(
    `lambda.handler: ${shown} has no JavaScript, TypeScript or Python module for ${name}`,
    'write FILE.FUNCTION, without the file’s extension, such as app.handler',
  );
}

/**
 * Returns a module's Lambda handler if it exports a function with a usual name. A module that also has a
 * default export or `fetch` has none, because baton's runtime calls those directly.
 */
export async function moduleHandler(file: string): Promise<LambdaHandler | undefined> {
  const names = (await ModuleSyntax.of(file))?.exports ?? [];
  const found = LAMBDA_NAMES.find((name) => names.includes(name));
  if (found === undefined || names.includes('default') || names.includes('fetch')) return undefined;
  return { file, name: `${basename(file, extname(file)).replaceAll('.', '_')}.${found}` };
}
