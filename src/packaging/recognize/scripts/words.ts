/**
 * Finds the scripts that a command may run, by searching its text. The text is only split, and not parsed
 * (calls.ts), so it may be a whole shell script or a string in a program, and a word may be no program.
 * The functions differ in their result, and in which words count:
 *
 *   function        result                    a word names a script
 *   `commandWords`  the words of the scripts  anywhere
 *   `scriptsRunBy`  the scripts, one level    in a command with a package manager or a script runner
 *   `scriptsOf`     the texts of the scripts  in a line with one of those, and also in a workspace's members
 */
import { basename, dirname, join, normalize, relative } from 'node:path';
import { contains, isReadable, statOf } from '../../../sources/paths.ts';
import { ownFiles } from '../../../sources/own-files.ts';
import { headOf, linesOf } from '../../../sources/source.ts';
import { locatePackage } from '../node/installed-packages.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { membersOf, packageDirectory } from '../../../sources/project-root.ts';
import { textOf } from '../../../os/kernel-files.ts';
import { SHELL_SCRIPT } from '../../common/commands/languages.ts';
import { hooksOf, withHooks, type Script } from './names.ts';

const RUNS_SCRIPTS = /\b(?:npm|pnpm|yarn|bun|turbo|run-[sp])\b|--run\b/;
/** Matches the further runners that the commands of development servers use. */
const RUNS_DEV_SCRIPTS = /\b(?:npm-run-all2?|concurrently|nx|lerna)\b/;
const RUNS_MEMBERS = /\b(?:turbo|nx|lerna|workspaces?)\b|\s(?:-r|-F|-w|-ws|--recursive|--filter)\b/;
const MAX_SCRIPT_BYTES = 65_536;

/**
 * Returns the words of a command, and of the scripts in package.json and the shell scripts that it names.
 * @param home the directory in which the command runs
 */
export function commandWords(home: string, command: readonly string[]): ReadonlySet<string> {
  const { scripts = {} } = manifestOf(home);
  const split = (text: string): readonly string[] => text.split(/[\s=;&|<'"()`]+/);
  const words = new Set(command.flatMap(split));
  for (const word of words) {
    const name = withoutManager(word);
    // Only a pattern such as `start:*` counts, since any word may end in a star.
    const names = /.:\*+$/.test(name) ? Object.keys(scripts).filter((one) => matches(name, one)) : [name];
    const lines = names.flatMap((one) => [one, ...hooksOf(one)]).map((script) => scripts[script]);
    for (const line of [...lines, ...shellLines(join(home, word))])
      if (typeof line === 'string') for (const next of split(line)) words.add(next);
  }
  return words;
}

/**
 * Returns the lines of a shell script, and none for any other file. Files of variables are not followed,
 * since their values are no commands.
 */
function shellLines(file: string): readonly string[] {
  if (statOf(file)?.isFile() !== true || file.includes('/node_modules/.bin/') || !isReadable(file)) return [];
  return file.endsWith('.sh') || SHELL_SCRIPT.test(headOf(file)) ? linesOf(file) : [];
}

/**
 * Returns the directories that a command reaches (`homes`). They are the project, and the packages in it that
 * the command names, as in `npm start -w api`. `words` has the words of all scripts that the command runs
 * there.
 */
export function reachOf(
  directory: string,
  command: readonly string[],
): { homes: readonly string[]; words: ReadonlySet<string> } {
  const own = [...commandWords(directory, command)];
  const inner = ownFiles(directory)
    .files.filter((file) => basename(file) === 'package.json' && dirname(file) !== directory)
    .map(dirname)
    .filter((at) => {
      const { name } = manifestOf(at);
      return own.some((word) => word === name || contains(relative(directory, at), normalize(word)));
    });
  const words = new Set([...own, ...inner.flatMap((at) => [...commandWords(at, own)])]);
  return { homes: [directory, ...inner], words };
}

/** Whether a word names the package, as in `--import tsx/esm` or `npx tsx@4`, or one of its programs. */
export function isRun(name: string, home: string, words: ReadonlySet<string>): boolean {
  const path = locatePackage(name, home);
  if (path === undefined) return false;
  const { bin } = manifestOf(path);
  const programs = typeof bin === 'string' ? [basename(name)] : Object.keys(bin ?? {});
  const names = (word: string): boolean =>
    contains(name, word.replaceAll(/^.*node_modules\/|(?<=\w)@.*/g, ''));
  return [...words].some((word) => names(word) || programs.includes(basename(word)));
}

/** Returns those of the scripts that a text runs, with their hooks. */
export function scriptsRunBy(text: string, scripts: readonly Script[]): Script[] {
  const words = text
    .split(/[;&|\n]/)
    .filter((command) => RUNS_SCRIPTS.test(command))
    .flatMap((command) => command.split(/[\s'"`()]+/))
    .map(withoutManager);
  const isNamed = (name: string): boolean => words.some((word) => word === name || matches(word, name));
  return scripts.filter(([name]) => isNamed(name) || isNamed(name.replace(/^(?:pre|post)/, '')));
}

/** Returns the line of a development server, and the texts of the scripts that it may run, at any depth. */
export function scriptsOf(line: string, directory: string): readonly string[] {
  const lines = new Set([line]);
  const home = packageDirectory(directory) ?? directory;
  const homes = new Set([home]);
  for (const one of lines) {
    const words = one.split(/[\s;&|'"=]+/).map(withoutManager);
    if (RUNS_MEMBERS.test(one)) for (const member of membersOf(home)) homes.add(member);
    for (const at of RUNS_SCRIPTS.test(one) || RUNS_DEV_SCRIPTS.test(one) ? homes : [])
      for (const [name, script] of Object.entries(manifestOf(at).scripts ?? {}))
        if (words.some((word) => (word.endsWith('*') ? matches(word, name) : withHooks(word).includes(name))))
          lines.add(script);
    for (const file of words.filter((word) => word.endsWith('.sh')).map((word) => join(directory, word)))
      if ((statOf(file)?.size ?? Infinity) < MAX_SCRIPT_BYTES)
        lines.add(textOf(file).replaceAll(/^\s*#.*/gm, ''));
  }
  return [...lines];
}

/** `concurrently npm:web` runs the script web. */
function withoutManager(word: string): string {
  return word.replace(/^(?:npm|pnpm|yarn|bun):/, '');
}

/** Whether a word is a pattern such as `start:*`, which stands for all scripts with that prefix. */
function matches(word: string, name: string): boolean {
  return /.\*$/.test(word) && name.startsWith(word.replace(/\*+$/, ''));
}
