/**
 * Decides about the files of a program that Git ignores, for private-files.ts. In a checkout they stay out of
 * the artifact, except for these:
 *
 *   - installed packages, the files that baton's build wrote, and those that .batonignore includes;
 *   - the output of the user's own build. That is a directory with a usual name, or an entry with a file that
 *     a command or a package's manifest names;
 *   - code that packaged code imports. The other code of its entry stays too, and the files there that this
 *     code names, because a generated client may load them at run time.
 *
 * An entry is the file or directory that a rule of Git ignores. `home` is the function's directory.
 */
import { globSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path';
import type { BatonError } from '../../../lib/errors.ts';
import { manifestOf } from '../../../sources/manifest.ts';
import { pathsIn } from './data-files.ts';
import { ancestorsOf, contains, isReadable, pathFrom, statOf } from '../../../sources/paths.ts';
import { keysText } from '../../../lib/wording.ts';
import { ImportedFiles } from './imported-files.ts';
import { IGNORE_FILE } from '../../../sources/left-out.ts';
import { ruleFor } from './private-messages.ts';
import type { PrivateRules, ProjectFile } from './private-rules.ts';
import { isForDevelopment, isNodeProgram } from '../../common/references.ts';
import { invalidPath, isPython, isScript } from '../../../sources/source.ts';
import { IN_GENERATED } from '../../common/output-directories.ts';

/** Matches linked packages, the records of installers, and Python's bytecode, which a later step checks. */
const OF_INSTALLERS =
  /(?:^|\/)(?:(?:node_modules|bower_components|\.yarn|\.baton-deno-cache|__pycache__|[^/]+\.(?:egg|dist)-info)\/|\.pnp\.[^/]+$)/;
/** Matches logs and the files of editors and tools. No deployment is refused for them, but they are named. */
const ROUTINE = [
  /(?:^|\/)(?:\.idea|\.vscode|\.husky|\.turbo|\.nyc_output|coverage|htmlcov|\.\w+_cache)\//,
  /\.(?:DS_Store|log(?:\.\d+)?|tsbuildinfo|d\.ts|sw[op]|iml|eslintcache|coverage|python-version)$|~$/,
  /(?:^|\/)(?:Thumbs\.db|nohup\.out|package-lock\.json|pnpm-lock\.yaml|\w+\.lockb?)$/,
];
/** Matches the files other than scripts that a runtime loads as code. */
const LOADED = /\.(?:node|wasm|so|jar)$|\/package\.json$/;
/** Matches the files by which Git keeps a directory that is otherwise empty. */
const PLACEHOLDER = /\/\.(?:gitkeep|keep|gitignore)$/;
/** A directory with more entries than this, and without packaged files, is named as a whole. */
const MAX_ENTRIES = 8;

/** The facts about the program whose files are judged. */
export interface IgnoredUse<File> {
  /** The directories in which its commands run. The first is the one that is packaged. */
  readonly directories: readonly string[];
  /** The words of its commands, and of the scripts that they run. */
  readonly words: ReadonlySet<string>;
  /** Whether a file stays for a reason that only the caller knows, as when baton's build wrote it. */
  readonly stays: (file: File) => boolean;
}

export class IgnoredFiles {
  /** The entries that are left out, and that a program may miss. */
  readonly undecided: Set<string> = new Set();
  readonly #home: string;
  readonly #rules: PrivateRules;
  readonly #left = new Set<string>();
  readonly #output = new Set<string>();
  readonly #imported = new Set<string>();

  constructor(home: string, rules: PrivateRules) {
    this.#home = home;
    this.#rules = rules;
  }

  /**
   * Returns those of a program's files that are left out, each with the path under which messages name it.
   * @throws BatonError `io` if Git fails, and its answer decides about a file that the program may miss
   */
  choose<File extends ProjectFile>(files: readonly File[], use: IgnoredUse<File>): ReadonlyMap<File, string> {
    const { git } = this.#rules;
    const left = new Map<File, string>();
    for (const file of git.isCheckout ? files : []) {
      if (OF_INSTALLERS.test(pathFrom(this.#home, file.path))) continue;
      const entry = git.ignoredEntry(file.path);
      if (entry === undefined || use.stays(file)) continue;
      if (!this.#rules.isInstalled(file.path) && !this.#rules.includes(file)) left.set(file, entry);
    }
    if (left.size === 0) return left;
    const imported = new ImportedFiles(files, use.directories);
    const started = startedFiles(imported, use);
    this.#keepOutput(left, [...started, ...declaredFiles(files, left, imported), ...use.directories]);
    this.#keepImported(left, files, imported, started);
    const named = this.#withNames(left, files);
    for (const [{ path }, entry] of named) {
      this.#left.add(entry);
      if (isRoutine(pathFrom(this.#home, path))) continue;
      // This reports a failure of Git, after which only the ignore files have decided.
      git.tracks(path, () => true);
      this.undecided.add(entry);
    }
    return named;
  }

  get notices(): readonly string[] {
    const fix = `to include one, add the line "!/PATH" to ${IGNORE_FILE}`;
    const kept = [
      ...(this.#output.size > 0 ? [`${this.#names(this.#output)} (the output of a build)`] : []),
      ...(this.#imported.size > 0 ? [`${this.#names(this.#imported)} (imported code)`] : []),
    ];
    return [
      ...(this.#left.size > 0 ? [`not packaged: ${this.#names(this.#left)} (ignored by Git); ${fix}`] : []),
      ...(kept.length > 0 ? [`packaged although Git ignores it: ${kept.join('; ')}`] : []),
    ];
  }

  /** Creates the error for entries that the program may need, with all the lines that decide about them. */
  refusal(entries: readonly string[], why: string): BatonError {
    const rules = entries.map((entry) => ({ ...ruleFor(this.#home, entry), entry }));
    const hints = [...Map.groupBy(rules, ({ file }) => file)].map(([file, all]) => {
      // A directory itself stays, because the program may write into it.
      const without = all.map(({ line, entry }) => `"${line}${isDirectory(entry) ? '/*' : ''}"`);
      const included = all.map(({ line }) => `"!${line}"`);
      const [them, one] = all.length === 1 ? ['it', 'it'] : ['them', 'one'];
      return `to deploy without ${them}, add to ${file}: ${without.join(', ')}; to deploy ${one}, add instead: ${included.join(', ')}`;
    });
    return invalidPath(
      `Git ignores ${this.#names(entries)}, which ${entries.length === 1 ? 'is' : 'are'} not packaged, but ${why}`,
      hints.join('; '),
    );
  }

  /** Takes the entries out of `left` that have a usual name of output, or contain one of the named paths. */
  #keepOutput(left: Map<ProjectFile, string>, named: readonly string[]): void {
    const declared = withAncestors(named.filter((path) => !isRoutine(pathFrom(this.#home, path))));
    for (const [file, entry] of left) {
      const name = pathFrom(this.#home, entry) + (entry === file.path ? '' : '/');
      if (!IN_GENERATED.test(name) && !declared.has(entry)) continue;
      this.#output.add(entry);
      left.delete(file);
    }
  }

  /** Takes the code out of `left` that the other files import, and then the code that this imports. */
  #keepImported<File extends ProjectFile>(
    left: Map<File, string>,
    files: readonly File[],
    imported: ImportedFiles,
    started: readonly string[],
  ): void {
    const code = Map.groupBy(
      [...left.keys()].filter(({ path }) => isModule(path) || LOADED.test(path)),
      (file) => left.get(file),
    );
    if (code.size === 0) return;
    const byPath = new Map([...left.keys()].map((file) => [file.path, file]));
    const isStarted = new Set(started);
    const queue = files.filter(
      (file) =>
        !left.has(file) && (isStarted.has(file.path) || !isForDevelopment(pathFrom(this.#home, file.path))),
    );
    const entries = new Map(left);
    for (const file of queue) {
      if (!(isModule(file.path) || isStarted.has(file.path)) || !isReadable(file.content)) continue;
      if (!isModule(file.path) && !isNodeProgram(file.content)) continue;
      if (this.#rules.isInstalled(file.content)) continue;
      for (const one of imported.of(file).flatMap((path) => byPath.get(path) ?? [])) {
        const entry = left.get(one);
        if (entry === undefined || !(isModule(one.path) || LOADED.test(one.path))) continue;
        this.#imported.add(entry);
        for (const other of code.get(entry) ?? []) if (left.delete(other)) queue.push(other);
      }
      const own = entries.get(file);
      for (const path of own === undefined ? [] : pathsIn(file, [])) {
        const one = byPath.get(path) ?? byPath.get(`${path}.json`);
        if (one !== undefined && left.get(one) === own) left.delete(one);
      }
    }
  }

  /**
   * Returns the path under which each file is named. That is its entry, or a path inside if a part of the
   * entry is packaged. It is the entry's directory if that is otherwise empty, as after the rule `uploads/*`.
   */
  #withNames<File extends ProjectFile>(
    left: ReadonlyMap<File, string>,
    files: readonly File[],
  ): ReadonlyMap<File, string> {
    const packaged = files.filter((file) => !left.has(file)).map(({ path }) => path);
    const held = new Set(packaged.filter((path) => PLACEHOLDER.test(path)).map(dirname));
    const used = withAncestors([
      this.#home,
      ...packaged.map((path) => (PLACEHOLDER.test(path) ? dirname(dirname(path)) : path)),
    ]);
    const siblings = Map.groupBy(new Set(left.values()), (entry) => dirname(entry));
    const nameOf = (path: string, entry: string): string => {
      const parent = dirname(entry);
      const isWhole = held.has(parent) || (siblings.get(parent)?.length ?? 0) > MAX_ENTRIES;
      if (isWhole && !used.has(parent)) return parent;
      if (!used.has(entry)) return entry;
      return ancestorsOf(path).findLast((at) => contains(entry, at) && !used.has(at)) ?? path;
    };
    return new Map([...left].map(([file, entry]) => [file, nameOf(file.path, entry)]));
  }

  #names(entries: Iterable<string>): string {
    const nameOf = (entry: string): string => relative(this.#home, entry) + (isDirectory(entry) ? '/' : '');
    return keysText([...entries].map(nameOf).sort());
  }
}

/** Returns the files that commands name, also as in `node lib/main`, `gunicorn a.b:app` or `target/*.jar`. */
function startedFiles(
  imported: ImportedFiles,
  { words, directories }: Pick<IgnoredUse<never>, 'words' | 'directories'>,
): readonly string[] {
  const isOfPython = [...words].some((word) =>
    /^(?:python[\d.]*|\w+corn|flask|celery)$/.test(basename(word)),
  );
  const names = [...words].flatMap((word) => word.split(':')).filter((name) => name !== '');
  return directories.flatMap((at) =>
    names.flatMap((word) => {
      const name = word.replace(/^(?:\/app|\$[\w{}]+)\//, '');
      if (/^[\w.-][\w./-]*\*[\w.-]*$|^\*\.jar$/.test(name))
        return globSync(name, { cwd: at }).flatMap((path) =>
          extname(path) === '.jar' ? join(at, path) : [],
        );
      const modules = isOfPython && /^\w[\w.]*$/.test(name) ? imported.ofPython(name, at) : [];
      return [...modules, imported.moduleAt(join(at, name)) ?? []].flat();
    }),
  );
}

/** Returns the paths that the packaged manifests name as `main`, `bin`, `exports` or `imports`. */
function declaredFiles(
  files: readonly ProjectFile[],
  left: ReadonlyMap<ProjectFile, string>,
  imported: ImportedFiles,
): readonly string[] {
  const textsIn = (value: unknown): readonly string[] => {
    if (typeof value === 'string') return [value];
    return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : [];
  };
  return files
    .filter((file) => basename(file.path) === 'package.json' && !left.has(file))
    .flatMap(({ path, content }) => {
      const { main, bin, exports, imports } = manifestOf(dirname(content));
      return textsIn([main, bin, exports, imports]).flatMap((name) => {
        const target = join(dirname(path), name);
        // A pattern such as ./lib/*.js stands for its directory.
        return name.includes('*') ? target.replace(/\/[^/]*\*.*/, '') : (imported.moduleAt(target) ?? []);
      });
    });
}

function withAncestors(paths: readonly string[]): ReadonlySet<string> {
  const all = new Set(paths);
  for (const path of all) all.add(dirname(path));
  return all;
}

function isModule(path: string): boolean {
  return isScript(path) || isPython(path);
}

function isRoutine(name: string): boolean {
  return ROUTINE.some((pattern) => pattern.test(name));
}

function isDirectory(path: string): boolean {
  return statOf(path)?.isDirectory() === true;
}
