/**
 * Keeps a project's private files out of its artifact, by the same rules with and without a build. Private
 * files are those with settings, secrets or local data (private-rules.ts), and for a program's directory
 * also those that Git ignores (ignored-files.ts). This file names most of them in a notice,
 * and refuses the deployment if the function's code evidently needs one (readers.ts). package-path.ts
 * creates one `PrivateFiles` for each packaging. A build calls `forBuild`. Once the artifact's files are
 * collected in a tree (tree.ts), `removeFrom` is called.
 *
 * A build may still read secrets such as .npmrc, so they are removed from its result, with their copies. It
 * does not get the files with the function's settings at all, or files of variables that set one of its
 * secrets. Nor does a server's build get the developer's databases, because a migration would turn one into
 * the build's output. The exception is the build of a framework such as Next.js, which may render pages from
 * them.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { BatonError } from '../../../lib/errors.ts';
import type { Tree } from '../tree.ts';
import { IgnoredFiles } from './ignored-files.ts';
import { IgnoredReaders } from './ignored-readers.ts';
import { contains, directoryOf, pathFrom, statOf } from '../../../sources/paths.ts';
import { bundledRefusal, privateNotice, refusalFor, type LeftFile } from './private-messages.ts';
import { PrivateRules, type FunctionValues, type ProjectFile, type Reason } from './private-rules.ts';
import type { PrivacyRequest } from '../../request.ts';
import { Readers } from './readers.ts';
import { variablesIn } from './assignments.ts';
import { isCodeOrPage, isVariableFile } from './secrets.ts';
import { invalidPath, locate } from '../../../sources/source.ts';
import { namesDatabase } from '../../common/signs-of-state.ts';
import { keysText } from '../../../lib/wording.ts';
import type { FoundFiles } from '../../common/variable-files.ts';
import type { Copy } from '../../common/commands/work-copy.ts';
import { commandWords, reachOf } from '../../recognize/scripts/words.ts';

/** The reasons for which a file of a build's output is private by itself, whatever it was copied from. */
const SETTINGS: ReadonlySet<Reason> = new Set(['project file', 'settings', 'sets a secret']);
const DATA: readonly Reason[] = ['volume', 'database'];
const INSTALLED =
  /\/(?:node_modules|site-packages|\.baton-deno-cache)\/(?!.*\/(?:node_modules|site-packages)\/)/;
/**
 * Matches the variables that a program does not miss without their file. Workers set the first two, and a
 * build writes the others into its output.
 */
const NEEDS_NO_FILE = /^(?:PORT|NODE_ENV)$|^(?:NEXT_PUBLIC|VITE|REACT_APP)_/;

/** The facts that show which files the function uses. */
export interface Use {
  /** The start command, and the shell lines of the function's release command and background processes. */
  readonly command: readonly string[];
  /** The certificates and modules that the function's variables name. The user has thereby asked for them. */
  readonly beside: FoundFiles;
  /** The modules of a bundle. They are not in the tree. */
  readonly bundled?: readonly string[];
  /**
   * True if the function is a module that exports a request handler. Its tree has a file that looks like a
   * secret only if the code reads that by a literal name, so such a file counts as asked for.
   */
  readonly isHandler?: boolean;
  /** True if the tree has a whole directory. Other trees have only the files that were chosen. */
  readonly isWhole?: boolean;
}

interface TreeFile extends ProjectFile {
  readonly place: string;
}

/**
 * Creates the private files of a function.
 * @param path the function's directory, or its only file
 */
export function privateFilesAt(
  path: string,
  request: PrivacyRequest = {},
  values: FunctionValues = () => Promise.resolve({ variables: {}, secrets: [] }),
): PrivateFiles {
  const source = locate(path);
  const directory = directoryOf(source.path);
  return new PrivateFiles(realpathSync(directory), request, values);
}

export class PrivateFiles {
  /** The error for the deployment, which is set once a tree has lost a file that its program needs. */
  refusal: BatonError | undefined;
  readonly #home: string;
  readonly #isPreview: boolean;
  readonly #nodeOptions: string;
  readonly #rules: PrivateRules;
  readonly #ignored: IgnoredFiles;
  /** UPGRADE(0.12): whether the deployed revision may have files that Git ignores. */
  readonly #hadIgnored: boolean;
  readonly #values: FunctionValues;
  /** The files that the build did not get, by their path in the project. */
  readonly #withheld = new Map<string, LeftFile>();
  /** The files that were left out of the artifact, by their path in the project. */
  readonly #left = new Map<string, LeftFile>();
  #copy: Copy | undefined;
  #isBuilt = false;
  /**
   * The reasons for which no refusal is made under `--plan`, because the build that is not run there could
   * change the outcome.
   */
  #unrefused: readonly Reason[] = [];
  /** Whether the build that `--plan` does not run may write the files that Git ignores. */
  #mayBeWritten = false;

  /** @param home the function's directory, with links resolved */
  constructor(home: string, request: PrivacyRequest, values: FunctionValues) {
    let known: ReturnType<FunctionValues> | undefined;
    this.#home = home;
    this.#isPreview = request.isPreview === true;
    this.#nodeOptions = request.nodeOptions ?? '';
    this.#values = () => (known ??= values());
    this.#rules = new PrivateRules(home, request, this.#values);
    this.#ignored = new IgnoredFiles(home, this.#rules);
    this.#hadIgnored = request.deployed?.followsGit === false;
  }

  get notices(): readonly string[] {
    const named = [...this.#left.values()].filter(
      (file) => file.reason !== 'project file' && !this.#rules.isExcluded(file),
    );
    return [...(named.length === 0 ? [] : [privateNotice(this.#home, named)]), ...this.#ignored.notices];
  }

  /**
   * Returns a test of whether a file of the project is withheld from the build.
   * @param getsData whether the build gets databases and the files at volumes' paths
   */
  forBuild(copy: Copy, getsData: boolean): (path: string) => Promise<boolean> {
    this.#copy = copy;
    this.#isBuilt = true;
    return async (path) => {
      const file = this.#projectFile(path);
      // A link within the project is judged by its target.
      const judged =
        file && contains(this.#home, file.real) && file.real !== path ? this.#projectFile(file.real) : file;
      const reason = judged && (await this.#rules.reasonFor(judged, ['secret', ...(getsData ? DATA : [])]));
      if (file === undefined || reason === undefined) return false;
      // Only the function's own files of variables are withheld, because another function's may also
      // configure this build.
      const isOwn = reason === 'settings' && this.#rules.isDecided(file, reason);
      const left = this.#leftFile(file, reason);
      if (!isOwn && !isNeverBuilt(left) && (getsData || !DATA.includes(reason))) return false;
      this.#withheld.set(path, left);
      return true;
    };
  }

  /**
   * Prepares for `--plan`, which shows a deployment without building. It refuses only the files that would
   * certainly be refused after the build.
   * @param isKnown whether the build's result has all files of the sources
   * @param writes whether there are build commands, which may create a database
   */
  foreseeBuild(isKnown: boolean, writes: boolean): void {
    this.#isBuilt = true;
    this.#mayBeWritten = writes || !isKnown;
    this.#unrefused = [...(isKnown ? [] : (['secret'] as const)), ...(writes || !isKnown ? DATA : [])];
  }

  /** Removes the private files from the tree of an artifact, and sets `refusal` if the program needs one. */
  async removeFrom(tree: Tree, { command, beside, bundled = [], isHandler, isWhole }: Use): Promise<void> {
    const files = this.#ownFiles(tree);
    const reasons = await this.#reasonsFor(files, isHandler === true ? ['secret'] : []);
    const left = [...this.#withheld.values()].filter(({ path }) => !tree.has(this.#placeOf(path)));
    const places = new Map<LeftFile, readonly string[]>();
    const isAsked = ({ place }: TreeFile): boolean =>
      beside.paths.some((path) => join(beside.directory, path) === place);
    for (const [file, reason] of reasons) {
      if (reason === 'secret' && (isHandler === true || isAsked(file))) continue;
      const one = this.#leftFile(file, reason);
      left.push(one);
      places.set(one, tree.remove(file.place));
    }
    const modules = bundled.map((content) => ({ path: this.#sourceOf(content), content }));
    if (left.length > 0 || isWhole === true) {
      const { homes, words } = reachOf(tree.home, [...command, this.#nodeOptions]);
      const directories = homes.map((at) => this.#sourceOf(at));
      const home = this.#sourceOf(tree.home);
      const stays = (file: TreeFile): boolean => isAsked(file) || this.#isWritten(file);
      const open = files.filter((file) => isWhole === true && tree.has(file.place));
      const links = this.#removeIgnored(tree, this.#ignored.choose(open, { directories, words, stays }));
      const settings = files.filter(({ path, place }) => basename(path).includes('.env') && tree.has(place));
      const code = files.filter((file) => tree.has(file.place) || reasons.has(file));
      const program = { home, directories, words, files: [...code, ...modules], settings };
      const readers = new Readers(program);
      for (const file of left) await this.#leaveOut(tree, file, places.get(file), readers);
      if (isWhole === true && !this.#mayBeWritten)
        this.refusal = joined(
          this.refusal,
          await this.#ignoredRefusal(new IgnoredReaders(program, readers), links),
        );
    }
    for (const { path } of modules) this.refusal ??= await this.#bundledRefusal(path);
    addEmptyEnvFiles(tree, command);
  }

  /**
   * Whether baton's build wrote a file. Its time shows that, because a work copy keeps those of its sources.
   */
  #isWritten({ path, stat }: TreeFile): boolean {
    if (this.#copy === undefined) return false;
    const source = this.#copy.hasSource(path) ? statOf(path) : undefined;
    return source === undefined || Math.abs(source.mtimeMs - stat.mtimeMs) >= 1;
  }

  /**
   * Removes the files that Git ignores, and returns the paths of the links that led to them, by entry. An
   * ignored directory stays, without its content, because a program may write into it. If it has only files
   * such as logs, its subdirectories stay too, because no refusal would warn of their loss.
   */
  #removeIgnored(tree: Tree, ignored: ReadonlyMap<TreeFile, string>): ReadonlyMap<string, readonly string[]> {
    const links = new Map<string, string[]>();
    for (const [{ path, place }, entry] of ignored) {
      for (const link of tree.remove(place).slice(1)) links.getOrInsert(entry, []).push(this.#sourceOf(link));
      if (this.#ignored.undecided.has(entry)) this.#removeParents(tree, { path, directory: entry });
    }
    return links;
  }

  /** Returns the error if the program seems to need ignored entries, or if the deployed one may. */
  async #ignoredRefusal(
    readers: IgnoredReaders,
    links: ReadonlyMap<string, readonly string[]>,
  ): Promise<BatonError | undefined> {
    const entries = [...this.#ignored.undecided].sort();
    if (entries.length === 0) return undefined;
    // UPGRADE(0.12): no search finds every use, so the owner of a deployed function decides once about each
    // entry.
    if (this.#hadIgnored)
      return this.#ignored.refusal(
        entries,
        'the release of baton that deployed this function packaged such files',
      );
    const { variables } = await this.#values();
    const users = new Set<string>();
    const read = entries.filter((entry) => {
      const [user] = [entry, ...(links.get(entry) ?? [])].flatMap(
        (path) => readers.of(path, variables) ?? [],
      );
      if (user !== undefined) users.add(user);
      return user !== undefined;
    });
    if (read.length === 0) return undefined;
    return this.#ignored.refusal(
      read,
      `${keysText([...users])} may read ${read.length === 1 ? 'it' : 'them'}`,
    );
  }

  /**
   * Refuses a JSON file that sets a secret, and that a bundle imports. The bundle has its content, so it
   * cannot be left out.
   */
  async #bundledRefusal(path: string): Promise<BatonError | undefined> {
    const file = isCodeOrPage(path) ? undefined : this.#projectFile(path);
    if (file === undefined || (await this.#rules.reasonFor(file)) !== 'sets a secret') return undefined;
    const left = this.#leftFile(file, 'sets a secret');
    return bundledRefusal(this.#home, left, await this.#rules.secretsSetIn(file));
  }

  /**
   * Records a file that is left out, and checks whether the program needs it. A file of variables that must
   * exist is replaced by an empty one.
   * @param places the places of the file and of the links to it; undefined if the build did not get it
   */
  async #leaveOut(
    tree: Tree,
    file: LeftFile,
    places: readonly string[] | undefined,
    readers: Readers,
  ): Promise<void> {
    this.#left.set(file.path, file);
    if (file.reason === 'volume') this.#removeParents(tree, file);
    for (const place of places ?? [this.#placeOf(file.path)]) {
      const path = this.#sourceOf(place);
      this.refusal ??= await this.#refusalFor(file, path, readers);
      if (file.isOfVariables && contains(tree.root, place) && readers.demands(path)) tree.write(place, '');
    }
  }

  /**
   * Returns the private files, each with its reason. A file of a build's output that is a copy of another is
   * usually private if its original is.
   */
  async #reasonsFor(
    files: readonly TreeFile[],
    unneeded: readonly Reason[],
  ): Promise<ReadonlyMap<TreeFile, Reason>> {
    const reasons = new Map<TreeFile, Reason>();
    const isWritten = ({ path, place }: TreeFile): boolean =>
      place !== path && !path.includes('/node_modules/') && this.#copy?.hasSource(path) === false;
    const output = new Set(files.filter((file) => isWritten(file) || this.#rules.isOutput(file.path)));
    const sources = files.filter((file) => !output.has(file));
    for (const file of sources) {
      const reason = await this.#rules.reasonFor(file, unneeded);
      if (reason !== undefined) reasons.set(file, reason);
    }
    const secrets = [...reasons.keys()].filter((file) => reasons.get(file) !== 'volume');
    const nameOf = ({ path }: TreeFile): string => `/${basename(path)}`;
    const sourcesByName = Map.groupBy(sources, nameOf);
    const secretsByName = Map.groupBy(secrets, nameOf);
    const secretsBySize = Map.groupBy(secrets, ({ stat }) => stat.size);
    for (const file of output) {
      const own = await this.#rules.reasonFor(file, isWritten(file) ? ['secret', ...DATA] : unneeded);
      const name = nameOf(file);
      // The original is also looked for in the project's directory, because only a part of the project may be
      // in the tree, as with the standalone output of Next.js.
      const namesakes = (
        own === undefined
          ? []
          : [...(sourcesByName.get(name) ?? []), this.#projectFile(this.#home + name) ?? []]
      )
        .flat()
        .filter(({ path }) => path !== file.path && !this.#withheld.has(path));
      const original =
        [...namesakes, ...(secretsBySize.get(file.stat.size) ?? [])].find((one) => isSame(one, file)) ??
        (own && secretsByName.get(name)?.[0]);
      const isOwnOnly = own !== undefined && SETTINGS.has(own);
      // A file that this build has written is not private merely because it looks like a secret or like data.
      let reason = isOwnOnly || !isWritten(file) ? own : undefined;
      if (original !== undefined && !isOwnOnly)
        reason = this.#rules.isIncluded(file) ? undefined : await this.#rules.reasonFor(original, unneeded);
      if (reason !== undefined) reasons.set(file, reason);
    }
    return reasons;
  }

  /**
   * Returns the error if there is evidence that the program reads a file that is left out.
   * @param path the file's own path, or that of a link to it
   */
  async #refusalFor(file: LeftFile, path: string, readers: Readers): Promise<BatonError | undefined> {
    const { reason, directory } = file;
    if (this.#rules.isDecided(file, reason)) return undefined;
    if (this.#unrefused.includes(reason) || (this.#isBuilt && isNeverBuilt(file))) return undefined;
    const { variables, secrets } =
      reason === 'project file' ? { variables: {}, secrets: [] } : await this.#values();
    const set = reason === 'sets a secret' ? await this.#rules.secretsSetIn(file) : [];
    const refuse = (evidence: string): BatonError =>
      refusalFor(this.#home, file, evidence, { isPreview: this.#isPreview, secrets: set });
    if (file.isOfVariables && readers.loads(path)) {
      const lacking = variablesIn(file.content, file.stat).filter(
        (name) => !Object.hasOwn(variables, name) && !secrets.includes(name) && !NEEDS_NO_FILE.test(name),
      );
      return lacking.length === 0 ? undefined : refuse(`the program loads ${keysText(lacking)} from it`);
    }
    if (readers.isInCommand(path)) return refuse('a command names it');
    if (readers.isManifest(path)) return refuse('Node reads it');
    const loaded = readers.loadedVariables().filter(([name]) => !secrets.includes(name));
    const variable = Object.entries({ ...Object.fromEntries(loaded), ...variables }).find(([, value]) =>
      readers.isPathIn(path, value),
    );
    if (variable !== undefined) return refuse(`the variable ${variable[0]} names it`);
    // The code may name a database file only as a default, which a variable such as DATABASE_URL overrides.
    // So if the function has such a variable, code that mentions it is no evidence.
    const others = [...Object.entries(variables), ...secrets.map((name) => [name, undefined] as const)]
      .filter(([name, value]) => reason === 'database' && namesDatabase(name, value))
      .flatMap(([name]) => (name === 'DATABASE_URL' ? [name, 'dj_database_url', 'env.db('] : name));
    const [code] = [
      ...readers.naming(path).filter(({ text }) => !others.some((name) => text.includes(name))),
      ...(directory !== undefined && reason === 'secret' ? readers.namingDirectory(directory) : []),
      ...(reason === 'sets a secret' && !file.isOfVariables ? readers.choosing(path) : []),
    ];
    return code && refuse(`${relative(this.#home, code.path)} names it`);
  }

  /** Returns the files of the tree without installed packages, which are most of them. */
  #ownFiles(tree: Tree): readonly TreeFile[] {
    const files: TreeFile[] = [];
    for (const [place, entry] of tree.contents) {
      if (entry.kind !== 'file') continue;
      const packages = INSTALLED.exec(entry.source);
      // Files of installed packages are skipped, unless the project itself is inside that directory of
      // packages, as baton's examples are.
      if (
        packages !== null &&
        !this.#home.startsWith(entry.source.slice(0, packages.index + packages[0].length))
      )
        continue;
      const stat = statOf(entry.source);
      if (stat === undefined) continue;
      const mounted = [pathFrom(tree.home, place), `/app/${pathFrom(tree.root, place)}`];
      const real = this.#sourceOf(entry.source);
      files.push({ place, path: this.#sourceOf(place), real, content: entry.source, stat, mounted });
    }
    return files;
  }

  /**
   * Removes the directories above a file in a volume, because the names of uploaded folders are data too. The
   * tree restores the parents of the files that remain.
   */
  #removeParents(tree: Tree, { path, directory = path }: Pick<LeftFile, 'path' | 'directory'>): void {
    for (let at = dirname(path); at !== directory && contains(directory, at); at = dirname(at))
      tree.remove(this.#placeOf(at));
  }

  #projectFile(path: string): ProjectFile | undefined {
    const stat = statOf(path);
    if (stat?.isFile() !== true) return undefined;
    const real = realpathSync.native(path);
    const name = pathFrom(this.#home, path);
    return { path, real, content: real, stat, mounted: [name, `/app/${name}`] };
  }

  #leftFile(file: ProjectFile, reason: Reason): LeftFile {
    return {
      ...file,
      reason,
      directory: this.#rules.directoryOf(file),
      mayInclude: this.#rules.mayInclude(file, reason),
      isOfVariables: reason === 'settings' || isVariableFile(file.content, file.stat, file.path),
    };
  }

  #sourceOf(place: string): string {
    return this.#copy?.sourceOf(place) ?? place;
  }

  #placeOf(source: string): string {
    return this.#copy?.placeOf(source) ?? source;
  }
}

/**
 * Adds an empty file for each file of variables that a command with `--env-file` names, and that is on the
 * disk but not in the tree. `node --env-file=.env` fails without its file, also if .batonignore lists that.
 */
function addEmptyEnvFiles(tree: Tree, command: readonly string[]): void {
  const words = commandWords(tree.home, command);
  for (const place of words.has('--env-file') ? [...words].map((word) => join(tree.home, word)) : []) {
    const stat = contains(tree.home, place) && !tree.has(place) ? statOf(place) : undefined;
    if (stat?.isFile() === true && isVariableFile(place, stat, place)) tree.write(place, '');
  }
}

/** Returns one error for two, so that the user gets all the lines for .batonignore at once. */
function joined(one: BatonError | undefined, other: BatonError | undefined): BatonError | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return invalidPath(`${one.message}. ${other.message}`, `${one.hint}. For the ignored files: ${other.hint}`);
}

/** Whether no build gets this file, so that a built program cannot depend on it. */
function isNeverBuilt({ reason, isOfVariables }: LeftFile): boolean {
  return reason === 'project file' || (reason === 'sets a secret' && isOfVariables);
}

function isSame(one: ProjectFile, other: ProjectFile): boolean {
  const { size } = one.stat;
  return (
    size > 0 && size === other.stat.size && readFileSync(one.content).equals(readFileSync(other.content))
  );
}
