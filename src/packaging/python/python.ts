/** How a Python web application is started: by the server that is installed for its kind. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { readSourceText } from '../../config/text.ts';
import { namesOf, requirementsOf } from '../builds/python-requirements.ts';
import { GUNICORN } from './gunicorn.ts';
import { ancestorsOf } from '../files/left-out.ts';
import { entriesOf } from '../files/own-files.ts';

const USUAL = ['main.py', 'app.py', 'wsgi.py', 'asgi.py', 'application.py', 'server.py'];
const ENVIRONMENTS = ['.venv', 'venv', 'env'];
const ASGI = /\b(?:FastAPI|Starlette|Quart|Litestar|get_asgi_application)\b/;
const WSGI = /\b(?:Flask|Bottle|get_wsgi_application)\b/;
const OBJECT = /^(app|application|api|server)\s*(?::[^=\n]+)?=[^=]/m;
const FACTORY = /^def\s+(create_app|make_app)\s*\(/m;
/** Prints which of the named packages are missing. The names in requirements.txt are those of distributions. */
const MISSING = `import sys
from importlib.metadata import distribution
for name in sys.argv[1:]:
    try: distribution(name)
    except Exception: print(name)`;

export interface PythonStart {
  readonly command: readonly string[];
  readonly notices: readonly string[];
}

interface Application {
  readonly file: string;
  /** As Python imports it. */
  readonly module: string;
  readonly name: string;
  readonly isFactory: boolean;
  readonly isAsync: boolean;
}

/**
 * @param only a script that is deployed alone, without what lies beside it
 * @returns undefined if there is no Python application in the directory
 */
export function pythonStart(directory: string, only?: string): PythonStart | undefined {
  const environment = only === undefined ? pythonEnvironment(directory) : undefined;
  const python = environment === undefined ? 'python3' : `${environment}/bin/python`;
  const isInstalled = (name: string): boolean => missingPackages(directory, python, [name]).length === 0;
  const run = pythonRun(directory, only, isInstalled);
  if (run === undefined) return undefined;
  const requirements = only === undefined ? requirementsOf(directory) : undefined;
  const listed = requirements === undefined ? [] : namesOf(requirements);
  const missing = missingPackages(directory, python, [...new Set([...listed, ...run.needs])]);
  const isListed =
    existsSync(join(directory, 'requirements.txt')) && missing.every((name) => listed.includes(name));
  const install = `${environment === undefined ? 'python3 -m venv .venv && .venv' : environment}/bin/pip install ${isListed ? '-r requirements.txt' : missing.join(' ')}`;
  // Poetry keeps its environment outside the project unless there is a .venv.
  const isPoetry =
    only === undefined && environment === undefined && existsSync(join(directory, 'poetry.lock'));
  const fix = isPoetry ? 'python3 -m venv .venv && poetry install' : install;
  const build = environment === undefined && requirements !== undefined ? 'add --build, or ' : '';
  const notices = missing.length === 0 ? [] : [`${missing.join(', ')} not installed; ${build}run: ${fix}`];
  const command = run.isScript ? [python, run.line] : ['sh', '-c', `exec ${python} ${run.line}`];
  return { command, notices };
}

/** The relative path of the virtual environment in a directory, or of its uv workspace: https://docs.astral.sh/uv/concepts/projects/workspaces/ */
export function pythonEnvironment(directory: string): string | undefined {
  const isEnvironment = (path: string): boolean => existsSync(join(directory, path, 'pyvenv.cfg'));
  const own = ENVIRONMENTS.find(isEnvironment);
  if (own !== undefined || !existsSync(join(directory, 'pyproject.toml'))) return own;
  return ancestorsOf(dirname(directory))
    .filter((at) => /^\[tool\.uv\.workspace\]/m.test(textOf(join(at, 'pyproject.toml'))))
    .map((at) => join(relative(directory, at), '.venv'))
    .find(isEnvironment);
}

export interface PythonRun {
  /** The file by which it was recognized. */
  readonly file: string;
  /** What follows `python`. */
  readonly line: string;
  readonly isScript?: boolean;
  readonly readsPort?: boolean;
  /** The production server in the line. */
  readonly server?: string;
  /** The package that serves the application. */
  readonly needs: readonly string[];
}

export function pythonRun(
  directory: string,
  only: string | undefined,
  isInstalled: (name: string) => boolean,
): PythonRun | undefined {
  const script = (only === undefined ? USUAL : [only]).find((name) => startsItself(join(directory, name)));
  if (script !== undefined) return { file: script, line: script, isScript: true, readsPort: true, needs: [] };
  const application = findApplication(directory, only === undefined ? applicationFiles(directory) : [only]);
  const file = application?.file ?? 'manage.py';
  const object = `${application?.module}:${application?.name}`;
  if (application?.isAsync === true) {
    const factory = application.isFactory ? '--factory ' : '';
    return {
      file,
      server: 'uvicorn',
      line: `-m uvicorn ${factory}--host "$HOST" --port "$PORT" ${object}`,
      needs: ['uvicorn'],
    };
  }
  if (application !== undefined && isInstalled('gunicorn')) {
    const call = application.isFactory ? '()' : '';
    return {
      file,
      server: 'gunicorn',
      line: `${GUNICORN} '${object}${call}'`,
      needs: [],
    };
  }
  if (only === undefined && existsSync(join(directory, 'manage.py')))
    return { file, line: 'manage.py runserver --noreload "$HOST:$PORT"', needs: ['django'] };
  if (application !== undefined)
    return { file, line: `-m flask --app ${object} run --host "$HOST" --port "$PORT"`, needs: ['flask'] };
  const plain = (only === undefined ? ['main.py', 'app.py'] : [only]).find((name) =>
    existsSync(join(directory, name)),
  );
  return plain === undefined ? undefined : { file: plain, line: plain, isScript: true, needs: [] };
}

function textOf(file: string): string {
  return existsSync(file) ? readSourceText(file) : '';
}

/** A script that reads the port listens on it. */
function startsItself(file: string): boolean {
  return /\bPORT\b/.test(textOf(file));
}

/** Also those of a package, as in `app/main.py`, `flaskr/__init__.py` or, once it is installed, `src/shop/main.py`. */
function applicationFiles(directory: string): readonly string[] {
  const entries = readdirSync(directory, { withFileTypes: true });
  const scripts = entries.filter((entry) => entry.isFile() && entry.name.endsWith('.py'));
  const packages = entries.filter((entry) => entry.isDirectory() && !ENVIRONMENTS.includes(entry.name));
  const within = ({ name }: { name: string }): readonly string[] =>
    ['main.py', 'app.py', 'wsgi.py', '__init__.py'].map((file) => join(name, file));
  const installed = entriesOf(join(directory, 'src'))
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => ({ name: join('src', name) }));
  return [
    ...USUAL,
    ...scripts.map(({ name }) => name).sort(),
    ...packages.flatMap(within).sort(),
    ...installed.flatMap(within).sort(),
  ];
}

function findApplication(directory: string, files: readonly string[]): Application | undefined {
  for (const file of files) {
    const text = textOf(join(directory, file));
    const isAsync = ASGI.test(text) || basename(file) === 'asgi.py';
    if (!isAsync && !WSGI.test(text) && basename(file) !== 'wsgi.py') continue;
    const module = file
      .replace(/^src\/(?=.*\/)/, '')
      .replace(/(?:\/__init__)?\.py$/, '')
      .replaceAll('/', '.');
    const found = OBJECT.exec(text) ?? FACTORY.exec(text);
    if (found !== null)
      return { file, module, name: found[1] ?? '', isFactory: found[0].startsWith('def'), isAsync };
  }
  return undefined;
}

function missingPackages(directory: string, python: string, names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  const program = python.includes('/') ? join(directory, python) : python;
  try {
    const output = execFileSync(program, ['-c', MISSING, ...names], {
      cwd: directory,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return output.split('\n').filter(Boolean);
  } catch {
    // There is no such Python here; a worker may have one.
    return [];
  }
}
