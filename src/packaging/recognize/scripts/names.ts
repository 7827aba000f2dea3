/**
 * Defines how a command names the scripts of package.json. This folder answers which scripts a command runs:
 * calls.ts follows a parsed command, and words.ts searches its text. The hooks of a script are its `pre` and
 * `post` scripts.
 */
import { join } from 'node:path';
import { isModernYarn } from '../../../lib/yarn.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { statOf } from '../../../sources/paths.ts';
import { workspaceOf } from '../../../sources/project-root.ts';
import { headTextOf } from '../../../sources/source.ts';
import type { Project } from '../project.ts';

export const NODE_MANAGERS: ReadonlySet<string> = new Set(['npm', 'yarn', 'pnpm', 'bun']);
export const SCRIPT_RUNNERS: ReadonlySet<string> = new Set(['npm-run-all', 'run-p', 'run-s', 'concurrently']);
/** The scripts that an installation runs for a dependency. */
export const INSTALL_SCRIPTS: readonly string[] = ['preinstall', 'install', 'postinstall'];
/** The scripts that an installation runs for the project itself. */
export const LIFE_CYCLE: readonly string[] = [...INSTALL_SCRIPTS, 'prepare'];

const VERBS = new Set(['run', 'exec', 'dlx', 'x']);
const LOCK_HEAD_BYTES = 512;

/** A script of package.json. */
export type Script = readonly [name: string, line: string];

interface ManagerCall {
  readonly manager: string;
  /** The verb, such as `run`. It is empty if the call omits it. */
  readonly verb: string;
  /** The name of the script or program. */
  readonly name: string;
  /** The number of words before the arguments. */
  readonly count: number;
}

export function scriptsIn(directory: string): Script[] {
  return Object.entries(manifestOf(directory).scripts ?? {}).filter(([, line]) => typeof line === 'string');
}

export function hooksOf(name: string): readonly [pre: string, post: string] {
  return [`pre${name}`, `post${name}`];
}

/** Returns the names of a script and of its hooks, in the order in which they run. */
export function withHooks(name: string): readonly string[] {
  const [pre, post] = hooksOf(name);
  return [pre, name, post];
}

/** Whether the manager runs a script without its `pre` and `post` scripts, unlike npm. */
export function skipsHooks({ directory }: Project, manager: string): boolean {
  const root = workspaceOf(directory) ?? directory;
  const lock = join(root, 'yarn.lock');
  const head = statOf(lock)?.isFile() === true ? headTextOf(lock, LOCK_HEAD_BYTES) : '';
  return manager === 'yarn' && isModernYarn(manifestOf(root).packageManager, head);
}

/** Reads a call of a package manager. It is undefined for another program, or if an option comes first. */
export function managerCall([manager = '', first = '-', second = '-']: readonly string[]):
  ManagerCall | undefined {
  const call = VERBS.has(first)
    ? { verb: first, name: second, count: 3 }
    : { verb: '', name: first, count: 2 };
  return NODE_MANAGERS.has(manager) && !call.name.startsWith('-') ? { manager, ...call } : undefined;
}

/** Reads a line that is one call of a package manager without arguments, such as `yarn start`. */
export function soleManagerCall(line: string): Pick<ManagerCall, 'manager' | 'name'> | undefined {
  const [, manager = '', name = ''] = /^(\w+)(?: run)? ([\w:-]+)$/.exec(line) ?? [];
  return NODE_MANAGERS.has(manager) ? { manager, name } : undefined;
}

/**
 * Returns the script or program that the arguments of pnpm, Yarn or Bun name. It is empty if they name none,
 * and undefined if they select another package of the workspace.
 */
export function ownTarget(args: readonly string[]): string | undefined {
  const name = args.find((word) => word !== 'run' && word !== 'exec') ?? '';
  return /^(?:workspaces?$|-[CFr]$|--(?:filter|dir|cwd|recursive))/.test(name) ? undefined : name;
}

/** Returns the names of the scripts that match a pattern, such as `css`, `watch:*` or `npm:css`. */
export function scriptsMatching(project: Project, pattern: string): readonly string[] {
  const [manager = ''] = pattern.split(':');
  const [start = '', wildcard] = pattern
    .slice(NODE_MANAGERS.has(manager) ? manager.length + 1 : 0)
    .split('*');
  return Object.keys(project.manifest.scripts ?? {}).filter((name) =>
    wildcard === undefined ? name === start : name.startsWith(start),
  );
}
