/**
 * Gives a Python program the worker's modules for clones, hooks and the caller's address
 * (../../../runtime/python/sitecustomize.py).
 */
import { existsSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SandboxSpec } from '../../../core/model/function.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { Command, Places } from '../place.ts';
import { SHIM } from '../javascript/stem-cells.ts';

const PYTHON = /\b(?:python[\d.]*|uvicorn|gunicorn|fastapi|flask|waitress)\b|\.py\b/;
/** For a command that hides its Python, such as a start script. */
const PYTHON_FILES = ['.venv', 'venv', 'requirements.txt', 'pyproject.toml'];
/** The command lists the addresses that its server trusts. */
const OWN_PROXIES = /--forwarded-allow-ips[= '"]+[^= '"*]/;
/** In the arguments of other programs, an assignment may be code or data. */
const SHELLS = new Set(['sh', 'bash', 'dash', 'env']);
const SETS_PATH = /(?<=^|[\s;&('"])PYTHONPATH=(?=['"]?[\w$./])/g;
const PLAIN_PATH = /^[\w@+./-]+$/;
const MODULES = [
  'sitecustomize.py',
  'baton_servers.py',
  'baton_clones.py',
  'baton_hooks.py',
  'baton_randomness.py',
];
/** The second path is for code that runs from its sources. */
const DIRECTORY = existsSync(join(dirname(SHIM), 'sitecustomize.py'))
  ? dirname(SHIM)
  : fileURLToPath(new URL('../../../runtime/python', import.meta.url));

/** The variable that has the server's port, for each use of the modules. A clone runs its hooks too. */
const VARIABLES = { template: 'BATON_TEMPLATE_PORT', hooks: 'BATON_HOOKS_PORT' } as const;

export function looksLikePython({ runtime, command }: SandboxSpec): boolean {
  return runtime === 'program' && PYTHON.test(command.join(' '));
}

/** Only a sandbox that may be paused needs its hooks. */
export function withPythonHooks(command: Command, spec: SandboxSpec, places: Places, port: number): Command {
  const isNeeded = (spec.keepPausedMs ?? 0) > 0 && process.platform === 'linux' && looksLikePython(spec);
  return isNeeded ? withPythonModules(command, places, 'hooks', spec.port ?? port) : command;
}

/** @param port on which the program will listen */
export function withPythonModules(
  command: Command,
  places: Places,
  use: keyof typeof VARIABLES,
  port: number,
): Command {
  const env = { ...withModules(command.env, places), [VARIABLES[use]]: String(port) };
  return { ...command, env, hasChannel: true };
}

/**
 * Makes gunicorn and uvicorn trust the data plane's headers, unless the function sets their variable. That is
 * not `*`, with which uvicorn takes the first address of a list that a caller behind a trusted proxy has
 * begun. An image gets only the variable.
 */
export function withForwarding(
  command: Command,
  { spec, artifactDir }: StartRequest,
  places: Places,
): Command {
  const { env } = command;
  if ('FORWARDED_ALLOW_IPS' in env) return command;
  const trusting = {
    FORWARDED_ALLOW_IPS: [...new Set(['127.0.0.1', '::1', ...places.peers])].join(),
    ...env,
  };
  if (spec.runtime === 'image' || OWN_PROXIES.test(spec.command.join(' ')))
    return { ...command, env: trusting };
  const isPython = looksLikePython(spec) || PYTHON_FILES.some((name) => existsSync(join(artifactDir, name)));
  if (!isPython) return { ...command, env: trusting };
  const patched = withModules(trusting, places);
  const [modules = ''] = patched['PYTHONPATH']?.split(delimiter) ?? [];
  const argv = SHELLS.has(basename(command.argv[0] ?? ''))
    ? keepingOnPath(command.argv, modules)
    : command.argv;
  return { ...command, argv, env: { BATON_FORWARDED: '1', ...patched } };
}

/** For `PYTHONPATH=. gunicorn`. A directory without special characters means the same inside any quotes. */
function keepingOnPath(argv: readonly string[], directory: string): readonly string[] {
  if (!PLAIN_PATH.test(directory)) return argv;
  return argv.map((word) => word.replaceAll(SETS_PATH, `$&${directory}${delimiter}`));
}

function withModules(env: Command['env'], places: Places): Command['env'] {
  const [module = ''] = MODULES.map((name) => places.share(join(DIRECTORY, name)));
  const own = env['PYTHONPATH'] ? env['PYTHONPATH'].split(delimiter) : [];
  return { ...env, PYTHONPATH: [...new Set([dirname(module), ...own])].join(delimiter) };
}
