/** Follows the paths and imports in a function's code to the files that exist. */
import { isBuiltin } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { contains } from './left-out.ts';
import { findModule } from './manifest.ts';
import { ownFiles } from './own-files.ts';
import { packageDirectory, projectRoot } from './project-root.ts';
import { isForDevelopment, isPython, isScript, referencesIn } from './references.ts';
import { statOf } from './source.ts';

const PACKAGE_NAME = /^(?:@[\w.-]+\/)?\w[\w.-]*(?=\/|$)/;

export interface NamingRules {
  /** The function's working directory. */
  readonly home: string;
  /** Other directories in which its author may start it. */
  readonly alternatives?: readonly string[];
  /** Whether the code in the files that are found may run, and need further files. */
  readonly isLoaded: boolean;
  /** The whole of `home` is packaged anyway. */
  readonly isOutsideOnly?: boolean;
}

export class NamedFiles {
  /** Absolute paths of files and directories. */
  readonly paths: Set<string> = new Set();
  /** Place in the working directory → the path that was found from an alternative. */
  readonly aliases: Map<string, string> = new Map();
  /** By directory: the packages that code outside a bundle imports there. */
  readonly imports: Map<string, Set<string>> = new Map();
  /** The string literals of the scanned files. */
  readonly texts: Set<string> = new Set();
  /** Paths that exist, but outside the project. */
  readonly foreign: Set<string> = new Set();
  readonly #rules: NamingRules;
  readonly #root: string;
  readonly #scanned = new Set<string>();
  readonly #queue: string[] = [];

  constructor(rules: NamingRules) {
    this.#rules = rules;
    this.#root = projectRoot(rules.home);
  }

  /** Scans modules whose imports a bundler has followed. */
  scanBundled(files: readonly string[]): void {
    for (const file of files) this.#scanned.add(file);
    for (const file of files) this.#scan(file, true);
    this.scan([]);
  }

  scan(files: readonly string[]): void {
    for (const file of files) this.#enqueue(file);
    for (let file = this.#queue.pop(); file !== undefined; file = this.#queue.pop()) this.#scan(file, false);
  }

  /** For a path in a command. */
  addPath(path: string): void {
    this.#find([path], this.#rules.home, this.#rules.home);
    this.scan([]);
  }

  get notices(): readonly string[] {
    return [...this.foreign].map(
      (path) =>
        `${relative(this.#rules.home, path)} is named in the code but not packaged: it is outside the project ${this.#root}`,
    );
  }

  #enqueue(file: string): void {
    if (this.#scanned.has(file)) return;
    this.#scanned.add(file);
    this.#queue.push(file);
  }

  #scan(file: string, isBundled: boolean): void {
    const { home, alternatives = [], isOutsideOnly = false } = this.#rules;
    const { paths, imports, resolved, texts } = referencesIn(file);
    const directory = dirname(file);
    const isInside = isOutsideOnly && contains(home, file);
    for (const text of texts) this.texts.add(text);
    const ownPackage = isInside ? undefined : packageDirectory(directory);
    for (const parts of paths) {
      if (isInside && !/^(?:\.\/)?\.\./.test(parts[0] ?? '')) continue;
      for (const base of new Set([directory, home, ownPackage ?? home])) this.#find(parts, base, directory);
      for (const base of alternatives) {
        const found = this.#find(parts, base, directory);
        const place = found !== undefined && contains(base, found) ? join(home, relative(base, found)) : home;
        if (found !== undefined && statOf(place) === undefined) this.aliases.set(place, found);
      }
    }
    for (const name of isBundled ? resolved : [...imports, ...resolved]) this.#follow(name, file);
  }

  #follow(name: string, file: string): void {
    const directory = dirname(file);
    if (isPython(file)) {
      if (this.#rules.isOutsideOnly === true) return;
      for (const path of [`${name}.py`, name]) this.#find([path], this.#rules.home, directory);
    } else if (name.startsWith('.')) {
      // TypeScript names a module by its output.
      const path = join(directory, name);
      const found = [path, path.replace(/\.js$/, ''), `${path}.json`]
        .map(findModule)
        .find((one) => one !== undefined);
      if (found !== undefined) this.#find([relative(directory, found)], directory, directory);
    } else if (!isBuiltin(name)) {
      const [own] = PACKAGE_NAME.exec(name) ?? [];
      if (own !== undefined)
        this.imports.set(directory, (this.imports.get(directory) ?? new Set<string>()).add(own));
    }
  }

  /** Adds the longest beginning of the path that exists. @param reader the directory of the code that names it */
  #find(parts: readonly string[], base: string, reader: string): string | undefined {
    const { home, isLoaded, isOutsideOnly } = this.#rules;
    const path = parts
      .map((_part, i) => join(base, ...parts.slice(0, i + 1)).replace(/(?<=.)\/$/, ''))
      .findLast((candidate) => statOf(candidate) !== undefined);
    if (path === undefined || contains(path, home) || contains(path, reader)) return undefined;
    if (isOutsideOnly === true && contains(home, path)) return undefined;
    if (this.paths.has(path)) return path;
    if (!contains(this.#root, path) && !contains(packageDirectory(reader) ?? reader, path)) {
      this.foreign.add(path);
      return undefined;
    }
    this.paths.add(path);
    if (isLoaded && !path.includes('/node_modules/'))
      for (const file of statOf(path)?.isDirectory() === true ? codeIn(path) : [path]) this.#enqueue(file);
    return path;
  }
}

/** The modules in a directory that may run in a sandbox. */
export function codeIn(directory: string): readonly string[] {
  return ownFiles(directory).files.filter(
    (file) => (isScript(file) || isPython(file)) && !isForDevelopment(relative(directory, file)),
  );
}
