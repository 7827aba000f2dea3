/**
 * Selects the files of a program, which is a function that is started by a command. It gets its directory
 * without the files that have secrets or local data, and the files and packages that it uses from outside.
 * plan-start.ts calls this. So does select/task-files.ts, which adds a whole project to an artifact for the
 * function's background processes and release command.
 *
 * Outside files are those that its command or its JavaScript or Python code names, within the project and
 * without secrets. In Python, paths may start at `__file__`, and imports follow a parent directory in
 * `sys.path`.
 *
 * An isolated sandbox has the artifact's root at /app. With outside files, that root is above the program's
 * directory, so the program moves to a subdirectory of /app. If its command or a variable names /app, that
 * would break the path. Only imports and dependencies then add outside files.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { pythonNeeds } from './editable.ts';
import { FileChoice } from '../file-choice.ts';
import { keysText } from '../../../lib/wording.ts';
import { ancestorsOf, contains, entriesOf, statOf } from '../../../sources/paths.ts';
import { holdsCluster, IGNORE_FILE, ignoreRules } from '../../../sources/left-out.ts';
import { codeIn, NamedFiles } from '../../common/named-files.ts';
import { sourcesOf, type Code, type Needs, type Plan } from '../plan.ts';
import { plugAndPlay } from './plug-n-play.ts';
import { pythonEnvironment } from '../../recognize/python/virtual-environment.ts';
import { invalidPath, isPython } from '../../../sources/source.ts';
import { sizeNotices } from '../sizes.ts';
import { shellWord } from '../../../lib/text.ts';
import { denoNeeds, isDenoState } from './deno-files.ts';
import { demandInterpreter, searchPath } from '../../plan/commands/start-command.ts';
import { Tree } from '../tree.ts';
import { namesApp } from '../../common/variable-files.ts';
import { packagesOutside } from './workspace.ts';
import { RUNS_MODULES } from '../../common/commands/languages.ts';

/** Matches the files that Node and tsx read in the directories above a module. */
const INHERITED = /^(?:package|tsconfig.*)\.json$/;
/** Matches the packages that a build has installed. */
const INSTALLED = /^(?:node_modules|\.venv|\.baton-deno-cache)(?:\/|$)/;

interface Program {
  /** The program's directory. */
  readonly home: string;
  /** The groups of files that are added: its own, and its Node and Python packages. */
  readonly needs: readonly Needs[];
  /** The further paths that its code or its command names. */
  readonly named: NamedFiles;
}

/**
 * Returns the plan of a program's artifact: its files, and its final command.
 * @param isInPlace true under `baton dev`, where the program runs in its own directory, so that its files are
 * not listed
 */
export async function planProgram(
  shown: string,
  source: Code,
  command: readonly string[],
  isInPlace: boolean,
): Promise<Plan> {
  const { home, needs, named } = source.stat.isFile()
    ? fileProgram(shown, source)
    : directoryProgram(shown, source, [...command, ...(source.taskLines ?? [])]);
  const setup = needs.flatMap((need) => need.setup);
  const plan = {
    runtime: 'program',
    entry: '',
    sources: sourcesOf([...needs.flatMap(({ sources }) => sources), ...named.paths]),
  } as const;
  const taskSetup = [...setup, `{ ${searchPath(home)}; }`];
  if (isInPlace)
    return { ...plan, command: after(setup, command), taskSetup, notices: [], entries: [], directory: home };
  // The tree collects the artifact's files. Its root moves up when a file from outside is added.
  const tree = new Tree(shown, home);
  const choice = new FileChoice(tree, source.settingFiles);
  const notices = needs.flatMap((need) => need.addTo(tree, choice));
  for (const [name, text] of Object.entries(source.generated ?? {})) tree.write(join(home, name), text);
  const usesApp = [...command, ...source.variables].some(namesApp);
  notices.push(...addNamed(tree, choice, named, usesApp));
  // `others` are the entries of the directories between the program's and the root. If the root is a Node
  // package, their package.json and tsconfig files are added, because they affect how modules are loaded.
  const outside = ancestorsOf(dirname(home)).filter((at) => contains(tree.root, at) && at !== home);
  const others = outside.flatMap((at) => entriesOf(at).map(({ name }) => join(at, name)));
  if (existsSync(join(tree.root, 'package.json')))
    for (const file of others.filter((path) => INHERITED.test(basename(path)))) choice.addNamed(file);
  await source.privateFiles?.removeFrom(tree, {
    beside: source.beside,
    command: [...command, ...(source.taskLines ?? [])],
    isWhole: source.stat.isDirectory(),
  });
  const entries = tree.entries();
  // The notices name the outside files that were packaged, and the program's new place.
  const beside = others.filter((path) => tree.has(path) && path !== home && !INHERITED.test(basename(path)));
  const added = beside.filter((path) => !contains(path, home)).map((path) => relative(home, path));
  if (added.length > 0) notices.push(`also packaged, as far as it is used: ${keysText(added.sort())}`);
  if (tree.root !== home)
    notices.push(`in a jail its directory is /app/${relative(tree.root, home)}, not /app`);
  // A large directory gets no advice to ignore it if a build has installed it, or the built program's command
  // names it.
  const isOptional = (name: string): boolean =>
    source.isBuilt !== true || !(INSTALLED.test(name) || command.some((word) => word.includes(`${name}/`)));
  // A sandbox starts at the artifact's root, so the command first changes to the program's directory.
  const enter = tree.root === home ? [] : [`cd ${shellWord(`./${relative(tree.root, home)}`)}`];
  return {
    ...plan,
    command: after([...enter, ...setup], command),
    taskSetup: [...enter, ...taskSetup],
    notices: [...notices, ...choice.notices, ...sizeNotices(home, tree.contents, isOptional)],
    entries,
  };
}

/**
 * Adds the outside files that the program names, and returns notices. Such a file moves the program into a
 * subdirectory of /app. If its command or a variable names /app, that would break the path, so a mere text in
 * the code adds no file then.
 */
function addNamed(tree: Tree, choice: FileChoice, named: NamedFiles, usesApp: boolean): readonly string[] {
  const { home } = tree;
  const stays = usesApp && !named.isOutsideNeeded && tree.root === home;
  const left: string[] = [];
  for (const path of [...named.paths].sort())
    if (stays && !contains(home, path)) left.push(relative(home, path));
    else choice.addFoundOutside(path, named.isGuess(path));
  const notice = `not packaged: ${keysText(left)} (the program would move out of /app, which its command or a variable names); to include one, write those paths relative to the program’s directory`;
  return [...(left.length > 0 ? [notice] : []), ...named.notices];
}

/** Returns a command that runs the shell commands of `setup` first. */
function after(setup: readonly string[], command: readonly string[]): readonly string[] {
  return setup.length === 0 ? command : ['sh', '-c', [...setup, 'exec "$@"'].join(' && '), 'sh', ...command];
}

/** Describes a single file, which comes with the files and modules that it names. */
function fileProgram(shown: string, { path, beside }: Code): Program {
  demandInterpreter(shown, path);
  const home = realpathSync(dirname(path));
  const file = join(home, basename(path));
  const named = new NamedFiles({ home, isLoaded: true });
  named.scan([file]);
  const environment = isPython(file) ? pythonEnvironment(home) : undefined;
  const installed = environment ?? (named.imports.size > 0 ? 'node_modules' : undefined);
  const own: Needs = {
    sources: [path, realpathSync(path)],
    setup: [],
    addTo(tree, choice) {
      for (const one of [file, ...beside.paths.map((other) => join(home, other))]) tree.add(one);
      choice.addIncluded();
      const alone = `not packaged with a single file: ${installed}; to include it, deploy the directory`;
      return installed === undefined ? [] : [alone];
    },
  };
  return { home, named, needs: [own] };
}

/**
 * Describes a directory, which comes without its ignored and left-out files, and with the packages and files
 * that it uses from outside.
 */
function directoryProgram(
  shown: string,
  { path, isLeftOut, isBuilt, needsAllTools = false }: Code,
  command: readonly string[],
): Program {
  const home = realpathSync(path);
  if (holdsCluster(home))
    throw invalidPath(
      `${shown}: this is a local cluster's directory and contains its secrets`,
      'move the function to a directory of its own',
    );
  const [program = ''] = command;
  if (program.includes('/') && statOf(join(home, program))?.isFile() === true)
    demandInterpreter(join(shown, program), join(home, program));
  const python = pythonNeeds(home);
  const line = command.join(' ').replaceAll('node_modules', '');
  const isNode =
    RUNS_MODULES.test(line) || (existsSync(join(home, 'package.json')) && !/\bpython/.test(line));
  const named = new NamedFiles({ home, isLoaded: true, isOutsideOnly: true });
  named.scan(codeIn(home).filter((file) => isNode || isPython(file)));
  for (const [word] of line.matchAll(/(?<=^|[\s='"])\.\.\/[^\s'":;]+/g))
    if (!word.includes('.venv/')) named.addPath(word);
  const packages = isNode
    ? (plugAndPlay(home) ?? packagesOutside(home, command, named, needsAllTools))
    : undefined;
  const rules = ignoreRules(home, IGNORE_FILE);
  const own: Needs = {
    sources: [home],
    setup: [],
    addTo(tree) {
      tree.add(home, {
        filter: (place, stat) =>
          (rules.of(place, stat.isDirectory()) !== 'ignored' ||
            (isBuilt === true && INSTALLED.test(relative(home, place)))) &&
          !isDenoState(place) &&
          isLeftOut?.(place) !== true,
        keepsPackageLinks: packages !== undefined,
      });
      return [];
    },
  };
  return {
    home,
    named,
    needs: [own, packages, python, denoNeeds(home)].filter((need) => need !== undefined),
  };
}
