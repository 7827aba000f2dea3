/**
 * Finds the Node packages that a program (a function that a command starts) uses from outside its directory,
 * `home`, for package-program.ts. They may be hoisted by npm or Yarn, be in the store of pnpm or Bun, or be
 * other members of its workspace. They keep their relative paths and links in the artifact, so Node finds
 * them on a worker as it does here.
 *
 * Development dependencies outside its directory, and the dependencies of the workspace's root, are included
 * only if its code or command names them, or a tool such as tsx loads them.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { keysText } from '../../../lib/wording.ts';
import type { FileChoice } from '../file-choice.ts';
import { locatePackage, neededNames, packageOf } from '../../recognize/node/installed-packages.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { ancestorsOf, contains, entriesOf } from '../../../sources/paths.ts';
import { IGNORE_FILE, ignoreRules } from '../../../sources/left-out.ts';
import { codeIn, NamedFiles } from '../../common/named-files.ts';
import type { Needs } from '../plan.ts';
import { workspaceOf } from '../../../sources/project-root.ts';
import { shellWord } from '../../../lib/text.ts';
import type { Filter, Tree } from '../tree.ts';
import { loadedByRunner, nodemonLines, RUNNERS } from '../packages/runners.ts';
import { commandWords, isRun } from '../../recognize/scripts/words.ts';

/**
 * Returns the files to add to the artifact, and the shell command that sets the PATH. The result is undefined
 * if the program's directory has all that it needs, once its links are replaced by their targets.
 * @param named the imports and strings that were found in the program's code
 * @param needsAllTools whether the program may load any of its development dependencies
 */
export function packagesOutside(
  home: string,
  command: readonly string[],
  named: NamedFiles,
  needsAllTools: boolean,
): Needs | undefined {
  const own = join(home, 'node_modules');
  const workspace = workspaceOf(home);
  // Outside a workspace, a directory with its own node_modules is not searched above. A build such as
  // .next/standalone has the manifest of its project, and exactly the packages that it needs.
  const looksAbove = workspace !== undefined || !existsSync(own);
  const words = commandWords(home, [...command, ...nodemonLines([home], commandWords(home, command))]);
  const search = new PackageSearch(home, looksAbove);
  const { dependencies = {}, optionalDependencies = {}, devDependencies = {} } = manifestOf(home);
  const linked = linksIn(own)
    .map((link) => relative(own, link))
    .filter((name) => !name.startsWith('.'));
  const shared = manifestOf(workspace ?? home);
  const ofRoot = workspace === undefined ? [] : Object.keys(shared.dependencies ?? {});
  const tools = Object.keys({ ...shared.dependencies, ...shared.devDependencies, ...devDependencies });
  const rules = ignoreRules(home, IGNORE_FILE);
  // The search begins with the dependencies, the linked packages that are not only for development, and the
  // tools that the code or the command names.
  const names = [
    ...(looksAbove ? Object.keys({ ...dependencies, ...optionalDependencies }) : []),
    ...linked.filter((name) => name in dependencies || !(name in devDependencies)),
    ...(looksAbove ? tools : linked).filter(
      (name) =>
        ((name in devDependencies || ofRoot.includes(name)) && named.texts.has(name)) ||
        isRun(name, home, words),
    ),
    ...(needsAllTools ? Object.keys(devDependencies) : []),
  ];
  const runners = workspace === undefined ? [] : [...RUNNERS].filter((name) => isRun(name, home, words));
  names.push(...runners.flatMap((name) => loadedByRunner(name, home)));
  if (runners.includes('ts-node')) names.push(...tools.filter((name) => name.startsWith('@types/')));
  const isWanted = (name: string): boolean => rules.of(join(own, name), true) !== 'ignored';
  for (const name of names.filter(isWanted)) search.need(name, home);
  for (const [directory, imports] of named.imports)
    for (const name of [...imports].filter(isWanted)) search.need(name, directory);
  if (search.isSelfContained) return undefined;
  const programs = join(workspace ?? home, 'node_modules/.bin');
  const path = [...new Set([join(own, '.bin'), programs])]
    .map((at) => `"$PWD"/${shellWord(relative(home, at))}`)
    .join(':');
  return {
    sources: [...search.outside].filter((directory) => packageOf(directory) === undefined),
    setup: [`export PATH=${path}:"$PATH"`],
    addTo(tree, choice) {
      search.addTo(tree, choice);
      // pnpm writes scripts into .bin, which are added here. Other managers write links.
      for (const entry of entriesOf(programs))
        if (entry.isFile() && words.has(entry.name)) tree.add(join(programs, entry.name));
      const unused = (all: readonly string[], kind: string): readonly string[] => {
        const left = all.filter((name) => !search.has(name));
        return left.length === 0
          ? []
          : [`not packaged: ${keysText(left)} (${kind} that neither the code nor the command names)`];
      };
      return [
        ...unused(Object.keys(devDependencies), 'devDependencies'),
        ...unused(ofRoot, 'dependencies of the workspace’s root'),
      ];
    },
  };
}

/** Follows packages to their dependencies, and collects those outside the program's directory. */
class PackageSearch {
  /** The directories of the needed packages outside the program's, with links resolved. */
  readonly outside = new Set<string>();
  /** The links to those packages, from the path in a node_modules to the directory. */
  readonly #links = new Map<string, string>();
  readonly #visited = new Set<string>();
  readonly #home: string;
  /** The program's directory, and the target of its node_modules if that is a link. */
  readonly #inside: readonly string[];
  readonly #looksAbove: boolean;
  #isSelfContained = true;

  constructor(home: string, looksAbove: boolean) {
    const own = join(home, 'node_modules');
    this.#home = home;
    this.#inside = existsSync(own) ? [home, realpathSync(own)] : [home];
    this.#looksAbove = looksAbove;
  }

  /**
   * Whether each package outside has a link in the program's directory, and has its own dependencies inside
   * itself.
   */
  get isSelfContained(): boolean {
    return this.#isSelfContained;
  }

  /** Whether a package will be in the artifact. It is also true for one that is not installed. */
  has(name: string): boolean {
    const path = locatePackage(name, this.#home);
    return path === undefined || this.#visited.has(realpathSync(path)) || this.#isInside(realpathSync(path));
  }

  /**
   * Adds a package and, in turn, its dependencies. One that is not installed is skipped: it may be optional.
   */
  need(wanted: string, directory: string): void {
    const queue: (readonly [name: string, from: string])[] = [[wanted, directory]];
    for (const [name, from] of queue) {
      const path = locatePackage(name, from);
      if (path === undefined) continue;
      const found = realpathSync(path);
      const isInside = this.#isInside(found);
      if (!contains(this.#home, path) && (this.#isInside(from) || !contains(from, found)))
        this.#isSelfContained &&= isInside;
      if (!isInside && path !== found) this.#links.set(path, found);
      if (this.#visited.has(found) || contains(found, this.#home) || (isInside && !this.#looksAbove))
        continue;
      this.#visited.add(found);
      if (!isInside) this.outside.add(found);
      for (const dependency of dependenciesOf(found)) queue.push([dependency, found]);
    }
  }

  addTo(tree: Tree, choice: FileChoice): void {
    const ownLinks = new Set(
      [...this.#links].flatMap(([path, found]) => (contains(this.#home, path) ? found : [])),
    );
    for (const directory of this.outside) {
      const rules = ignoreRules(directory, IGNORE_FILE);
      const filter: Filter = (place, stat) =>
        place !== join(directory, 'node_modules') && rules.of(place, stat.isDirectory()) !== 'ignored';
      if (packageOf(directory) !== undefined)
        tree.add(directory, { isLenient: true, keepsPackageLinks: true });
      // As with any link in the program's directory, its target is packaged, here without node_modules and
      // ignored files.
      else if (ownLinks.has(directory)) tree.add(directory, { filter, isLenient: true });
      else choice.addNamed(directory);
    }
    for (const [path, found] of this.#links) tree.addLink(path, found);
    // Some links are declared in no manifest: those to programs, and the packages that pnpm and Bun hoist
    // within their stores.
    const above = new Set(
      [this.#home, ...this.outside].flatMap(ancestorsOf).filter((at) => contains(tree.root, at)),
    );
    for (const link of [...above].flatMap((at) => linksIn(join(at, 'node_modules'))))
      if (existsSync(link)) tree.offerLink(link, realpathSync(link));
  }

  #isInside(path: string): boolean {
    return this.#inside.some((directory) => contains(directory, path));
  }
}

function dependenciesOf(directory: string): readonly string[] {
  const manifest = manifestOf(directory);
  const { devDependencies = {} } = manifest;
  const declared = neededNames(manifest);
  if (packageOf(directory) === undefined) {
    // The members of a workspace often rely on packages that its root declares.
    const named = new NamedFiles({ home: directory, isLoaded: false, isOutsideOnly: true });
    named.scan(codeIn(directory));
    return [
      ...declared,
      ...[...named.imports.values()]
        .flatMap((names) => [...names])
        .filter((one) => !(one in devDependencies)),
    ];
  }
  // In a store, the links next to a package are its dependencies
  // (https://pnpm.io/symlinked-node-modules-structure).
  const store = /^.*\/node_modules\/\.\w+\/[^/]+\/node_modules(?=\/)/.exec(directory)?.[0];
  return store === undefined
    ? declared
    : [
        ...declared,
        ...linksIn(store)
          .map((link) => relative(store, link))
          .filter((one) => !one.startsWith('.')),
      ];
}

/** Returns the links in a node_modules, in its scopes and in its .bin. */
function linksIn(directory: string): readonly string[] {
  return entriesOf(directory).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isSymbolicLink()) return path;
    return basename(directory) === 'node_modules' && /^(?:@|\.bin$)/.test(entry.name) ? linksIn(path) : [];
  });
}
