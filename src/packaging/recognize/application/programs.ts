/** Finds a directory's compiled program, and decides whether workers have the program that a line starts. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { extname, join } from 'node:path';
import { shellWord } from '../../../lib/text.ts';
import { manifestOf, MODULE_EXTENSIONS } from '../../../sources/manifest.ts';
import { workspaceOf } from '../../../sources/project-root.ts';
import { headOf } from '../../../sources/source.ts';
import { isBunRuntime } from '../../common/commands/runtime-words.ts';
import { programsIn } from '../../common/commands/shell-line.ts';
import { ownTarget } from '../scripts/names.ts';

/** The programs that workers are assumed to have. */
const SYSTEM = new Set(['node', 'npm', 'npx', 'sh', 'bash', 'env', 'python', 'python3', 'deno']);
/**
 * The package managers that workers lack. A worker has a small substitute for each, which only runs scripts
 * and installed programs.
 */
const STAND_INS = new Set(['pnpm', 'yarn', 'bun']);

/**
 * Whether the line's first program is on workers or installed in node_modules. It may be missing if the
 * packages were installed without development tools. A program that is named by a path is not checked, and
 * counts as runnable. kinds/node.ts and servers.ts ask this before they choose a line as the start
 * command, and needed-steps.ts to decide whether packages must be installed.
 * @param callers the scripts that have led to this line, by which a cycle is found
 */
export function isRunnable(directory: string, line: string, callers: readonly string[] = []): boolean {
  const [program = '', ...args] = programsIn(line)[0]?.words ?? [];
  // A line such as `yarn start` runs the worker's substitute, unless the project has installed that package
  // manager. So the answer is that for the script or program which the line names. A script of another
  // package of the workspace is not examined, and counts as runnable. A cycle of scripts does not, nor does a
  // line that needs the real tool: a bare `yarn`, which installs.
  if (STAND_INS.has(program) && !existsSync(join(directory, 'node_modules/.bin', program))) {
    const name = ownTarget(args);
    if (name === undefined) return true;
    const script = manifestOf(directory).scripts?.[name];
    if (script === undefined && isBunRuntime([program, ...args])) return true;
    if (name === '' || isModuleFile(name) || callers.includes(name)) return false;
    return isRunnable(directory, script ?? shellWord(name), [...callers, name]);
  }
  const places = [directory, workspaceOf(directory) ?? directory];
  return (
    SYSTEM.has(program) ||
    SYSTEM.has(line.split(' ')[0] ?? '') ||
    program.includes('/') ||
    places.some((at) => existsSync(join(at, 'node_modules/.bin', program)))
  );
}

/** Returns the only compiled program in a directory, such as the output of `go build`. */
export function onlyProgram(directory: string): string | undefined {
  const programs = readdirSync(directory).filter((name) => {
    const file = join(directory, name);
    const stat = statSync(file, { throwIfNoEntry: false });
    return (
      stat?.isFile() === true &&
      (stat.mode & 0o111) !== 0 &&
      /^(?:\x7FELF|\u00CF\u00FA\u00ED\u00FE)/.test(headOf(file))
    );
  });
  return programs.length === 1 ? programs[0] : undefined;
}

export function isModuleFile(file: string): boolean {
  return MODULE_EXTENSIONS.includes(extname(file));
}
