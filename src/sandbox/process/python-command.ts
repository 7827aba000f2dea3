/** Gives a Python program the worker's modules for clones and hooks (../../runtime/sitecustomize.py). */
import { existsSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SandboxSpec } from '../../core/model/function.ts';
import type { Command, Places } from './place.ts';
import { SHIM } from './stem-cells.ts';

const PYTHON = /\b(?:python[\d.]*|uvicorn|gunicorn|fastapi|flask|waitress)\b|\.py\b/;
const MODULES = ['sitecustomize.py', 'baton_clones.py', 'baton_hooks.py', 'baton_randomness.py'];
/** The second path is for code that runs from its sources. */
const DIRECTORY = existsSync(join(dirname(SHIM), 'sitecustomize.py'))
  ? dirname(SHIM)
  : fileURLToPath(new URL('../../runtime', import.meta.url));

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
  const [module = ''] = MODULES.map((name) => places.share(join(DIRECTORY, name)));
  const path = [dirname(module), command.env['PYTHONPATH']].filter(Boolean).join(delimiter);
  const env = { ...command.env, PYTHONPATH: path, [VARIABLES[use]]: String(port) };
  return { ...command, env, hasChannel: true };
}
