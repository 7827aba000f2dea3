/** Finds a handler of AWS Lambda. Its name has AWS's form: the file without its extension, a dot, and the function. */
import { spawnSync } from 'node:child_process';
import { basename, extname, join, resolve } from 'node:path';
import { MODULE_EXTENSIONS } from '../node/manifest.ts';
import { LAMBDA_NAMES, ModuleSyntax } from '../node/module-syntax.ts';
import { invalidPath, statOf } from '../files/source.ts';

/** AWS's default is `lambda_function.lambda_handler`. */
const DEFAULT_FILE = 'lambda_function.py';
const PYTHON_FILES = [DEFAULT_FILE, 'app.py', 'main.py', 'handler.py', 'index.py'];
/** Prints the name of a module's handler: a function of two parameters, or an instance of Mangum. */
const PRINT_HANDLER = `import ast, sys
for node in ast.parse(open(sys.argv[1], "rb").read()).body:
    name = None
    if isinstance(node, ast.FunctionDef) and len(node.args.args) > 1:
        name = node.name
    elif isinstance(node, ast.Assign) and isinstance(node.value, ast.Call) and getattr(node.value.func, "id", "") == "Mangum":
        name = getattr(node.targets[0], "id", None)
    if name in ("lambda_handler", "handler"):
        print(name, end="")
        break`;

export interface LambdaHandler {
  /** Absolute. */
  readonly file: string;
  readonly name: string;
}

/** @param name the value of `lambda.handler` */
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

/** @throws BatonError `invalid-argument` if its file does not exist */
export function namedHandler(shown: string, directory: string, name: string): LambdaHandler {
  const found = findHandler(directory, name);
  if (found !== undefined) return found;
  throw invalidPath(
    `lambda.handler: ${shown} has no JavaScript, TypeScript or Python module for ${name}`,
    'write FILE.FUNCTION, without the file’s extension, such as app.handler',
  );
}

/** @returns undefined unless the module exports a function with a usual name, and nothing that baton runs by itself */
export async function moduleHandler(file: string): Promise<LambdaHandler | undefined> {
  const names = (await ModuleSyntax.of(file))?.exports ?? [];
  const found = LAMBDA_NAMES.find((name) => names.includes(name));
  if (found === undefined || names.includes('default') || names.includes('fetch')) return undefined;
  return { file, name: `${basename(file, extname(file)).replaceAll('.', '_')}.${found}` };
}

/** Without a Python that can parse the file, only AWS's default is found. @param only the one script that is deployed */
export function pythonHandler(directory: string, only?: string): LambdaHandler | undefined {
  for (const script of only === undefined ? PYTHON_FILES : [only]) {
    const file = join(directory, script);
    if (statOf(file)?.isFile() !== true) continue;
    // In the project, a version manager would follow .python-version.
    const { status, stdout } = spawnSync('python3', ['-IS', '-c', PRINT_HANDLER, resolve(file)], {
      cwd: '/',
      encoding: 'utf8',
    });
    const name = status === 0 ? stdout : script === DEFAULT_FILE ? 'lambda_handler' : '';
    if (name !== '') return { file, name: `${basename(script, '.py')}.${name}` };
  }
  return undefined;
}
