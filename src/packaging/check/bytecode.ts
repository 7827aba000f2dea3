/**
 * Adds bytecode for the Python modules of a function that a command starts, since a sandbox would otherwise
 * compile them at each start. finish.ts calls this. Bytecode depends on Python's minor version, and not on
 * the platform. Existing bytecode, from an installer or an earlier run, has this machine's paths and times,
 * so it is replaced.
 *
 * If this machine lacks the workers' version of Python, that is downloaded. There is no bytecode if the
 * download fails, or if the workers share no version and the artifact has no Python environment. `python -O`
 * ignores the bytecode. If the function is written in another language, only the packages of a Python
 * environment are compiled.
 */
import { basename, dirname, join } from 'node:path';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { hasPython, OWN_PLATFORM } from '../../os/machine.ts';
import { bytesOf, type Entry } from '../select/entries.ts';
import type { Plan } from '../select/plan.ts';
import { toolShell } from '../fetch/tool-shell.ts';
import { PYTHON_MANIFESTS } from '../recognize/python/requirements.ts';
import { headOf } from '../../sources/source.ts';
import { pythonBuild } from '../fetch/python-download.ts';
import type { Surroundings } from '../request.ts';
import { compileModules, type Compiler, type Module } from './bytecode-cache.ts';
import { ANY_SHELL_SCRIPT, NAMES_NODE, NAMES_PYTHON } from '../common/commands/languages.ts';

const CACHE = '__pycache__';
const IN_ENVIRONMENT = /(?:^|\/)lib\/python(3\.\d+)\/site-packages(?:\/|$)/;
const SCRIPT_BYTES = 8_192;
const OTHER_INTERPRETER = /^(?:node|deno|bun|ruby|bundle|php|perl|java|dotnet)$/;
const COMMENT = /^[ \t]*#(?!!).*/gm;

export interface BytecodeOptions {
  /** The shell lines of the function's release command and background processes. */
  readonly taskLines: readonly string[];
  /** Finds the workers. Only their Python matters here, so they may have several platforms. */
  readonly pythonSurroundings: () => Promise<Surroundings>;
  readonly onLine: (line: string) => void;
}

/**
 * Returns the plan, which lists the artifact's files, with the bytecode added.
 * @param origin the absolute path of the function's code, which selects the cache
 */
export async function withBytecode(plan: Plan, origin: string, options: BytecodeOptions): Promise<Plan> {
  const { taskLines, pythonSurroundings } = options;
  const found = plan.entries.filter(
    (entry): entry is Module =>
      entry.kind === 'file' && entry.path.endsWith('.py') && !entry.path.includes('node_modules/'),
  );
  // A program of another language may read Python files as data, so its own files are not compiled.
  const modules =
    found.length === 0 || isPython(plan, taskLines)
      ? found
      : found.filter(({ path }) => IN_ENVIRONMENT.test(path));
  // Python never uses bytecode for the script that it starts.
  if (plan.runtime !== 'program' || modules.every(({ path }) => plan.command.includes(path))) return plan;
  const sources = plan.entries.filter(({ path }) => !`/${path}/`.includes(`/${CACHE}/`));
  const without = (reason: string): Plan => ({
    ...plan,
    entries: sources,
    notices: [
      ...plan.notices,
      `Python’s bytecode is not packaged, which slows each start, because ${reason}`,
    ],
  });
  const compiler = compilerFor(plan.entries, await pythonSurroundings(), options);
  if (compiler === undefined) return { ...plan, entries: sources };
  const compiled = await compileModules(modules, compiler, origin, plan.command).catch((error: unknown) => {
    if (isBatonError(error, 'io') || isBatonError(error, 'unavailable')) return error;
    throw error;
  });
  if (compiled instanceof Error) return without(`${compiled.message}; ${compiled.hint}`);
  const directories = new Set<string>();
  const entries = sources.flatMap((entry): readonly Entry[] => {
    const file = compiled.get(entry.path);
    if (file === undefined) return [entry];
    const directory = join(dirname(entry.path), CACHE);
    const name = `${basename(entry.path, '.py')}.cpython-${compiler.version.replace('.', '')}.pyc`;
    const parent = directories.has(directory) ? [] : [{ kind: 'directory', path: directory } as const];
    directories.add(directory);
    return [entry, ...parent, { path: join(directory, name), ...file }];
  });
  const bytes = entries.reduce((sum, entry) => sum + bytesOf(entry), 0);
  if (entries.length >= limits.unpackedFiles || bytes > limits.unpackedBytes)
    return without('the artifact would exceed its limits');
  return { ...plan, entries };
}

/**
 * Whether the program is written in Python, judging by its command and the scripts that this names. A tool
 * such as celery names no language, so the project's files decide then.
 */
function isPython({ command, entries }: Plan, taskLines: readonly string[]): boolean {
  if (OTHER_INTERPRETER.test(basename(command[0] ?? ''))) return false;
  const line = (command.length > 0 ? command : taskLines).join(' ');
  const words = new Set(line.split(/[^\w./-]+/).map((word) => join(word)));
  const scripts = entries.flatMap((entry) => {
    const head = entry.kind === 'file' && words.has(entry.path) ? headOf(entry.source, SCRIPT_BYTES) : '';
    return ANY_SHELL_SCRIPT.test(head) || entry.path.endsWith('.sh') ? head : (/^#!.*/.exec(head) ?? []);
  });
  const text = [line, ...scripts].join('\n').replaceAll(COMMENT, '');
  if (NAMES_PYTHON.test(text)) return true;
  return (
    !NAMES_NODE.test(text) &&
    entries.some(({ path }) => PYTHON_MANIFESTS.includes(path) || IN_ENVIRONMENT.test(path))
  );
}

/**
 * Chooses the compiler for the version of the artifact's environment, or else for the workers'. Returns
 * undefined if neither is known.
 */
function compilerFor(
  entries: readonly Entry[],
  surroundings: Surroundings,
  options: BytecodeOptions,
): Compiler | undefined {
  const settings = entries.find(({ path }) => basename(path) === 'pyvenv.cfg' && !path.includes('.tox/'));
  const library = settings && join(dirname(settings.path), 'lib');
  const site = entries.find(({ path }) => library && path.startsWith(library) && IN_ENVIRONMENT.test(path));
  const version = IN_ENVIRONMENT.exec(site?.path ?? '')?.[1] ?? surroundings.workers.pythons[0];
  if (version === undefined) return undefined;
  const homes = [
    ...(surroundings.interpreters ?? []).map(({ home }) => home),
    ...(settings?.kind === 'file' ? [dirname(settings.source)] : []),
  ];
  return {
    version,
    programs: [...homes.map((at) => join(at, 'bin/python3')), `python${version}`, 'python3'],
    download: () => downloadPython(version, surroundings, options),
  };
}

async function downloadPython(
  version: string,
  surroundings: Surroundings,
  { onLine }: BytecodeOptions,
): Promise<string | undefined> {
  // A download is pointless if it has already failed for the build (`fallbackPython` is set then). Nor does
  // it help if this machine has the version, because compiling has then failed for another reason, such as a
  // full disk.
  if (surroundings.fallbackPython !== undefined || (await hasPython(version))) return undefined;
  try {
    const { home } = await pythonBuild([version], OWN_PLATFORM, toolShell(surroundings, { onLine }));
    return join(home, 'bin/python3');
  } catch (error) {
    if (!isBatonError(error, 'unavailable') && !isBatonError(error, 'damaged')) throw error;
    throw new BatonError('unavailable', `Python ${version} could not be downloaded (${error.message})`, {
      hint: `put python${version} on the PATH, or ${error.hint ?? 'set UV_PYTHON_INSTALL_MIRROR to a mirror'}`,
    });
  }
}
