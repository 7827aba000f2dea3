/**
 * Decides whether a file of a project is private, and so stays out of the artifact (ADR 97). The first
 * reason that applies counts. Each row has the reason's name, the files that it covers, and how it depends on
 * Git. A Lambda project's file is one such as a SAM template or serverless.yml.
 *
 *   project file   baton.yaml, or the file of a Lambda project                   even if Git tracks it
 *   settings       a file of `envFile` or `--env-file`                           even if Git tracks it
 *   sets a secret  it gives a value to the name of one of the function's secrets even if Git tracks it
 *   volume         it lies at the path of a writable volume                      if Git ignores it
 *   database       it is a file of SQLite                                        if Git ignores it
 *   secret         its name or its content looks like a secret                   unless Git tracks it
 *
 * A line with "!" in .batonignore overrides each reason, except that a preview never gets production's
 * values. Installed packages are never private.
 *
 * private-files.ts applies these rules. A preview is a separate deployment of a function for trying a change,
 * and a volume is storage that is mounted into its sandboxes.
 */
import { existsSync, realpathSync, type Stats } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { Mount, PrivacyRequest, Surroundings } from '../../request.ts';
import { isMeantForValues, namesSetIn } from './assignments.ts';
import { GitStatus } from '../../common/git-status.ts';
import { ancestorsOf, contains, entriesOf, isReadable, pathFrom, statOf } from '../../../sources/paths.ts';
import { IGNORE_FILE, ignoreRules, type Rules } from '../../../sources/left-out.ts';
import { hasSecretName, isCodeOrPage, isSecretOfProgram, isVariableFile } from './secrets.ts';
import { headOf, linesOf } from '../../../sources/source.ts';
import { IN_OUTPUT, IN_ROUTED_OUTPUT } from '../../common/output-directories.ts';

/** SQLite writes whole pages, of at least this size. */
const PAGE_BYTES = 512;
const JOURNAL = /-(?:wal|shm|journal)$/;

export type Reason = 'project file' | 'settings' | 'sets a secret' | 'volume' | 'database' | 'secret';

/**
 * Finds the function's variables and the names of its secrets. It is called only if a file needs them, since
 * it may ask the cluster.
 */
export type FunctionValues = () => Promise<Pick<Surroundings, 'variables' | 'secrets'>>;

export interface ProjectFile {
  /**
   * The path at which the project has the file, even if the artifact takes it from a build's copy of the
   * project.
   */
  readonly path: string;
  /** That path with links resolved. */
  readonly real: string;
  /** The file that has its content. */
  readonly content: string;
  readonly stat: Stats;
  /** Its paths in a sandbox, as volumes name them. */
  readonly mounted: readonly string[];
}

export class PrivateRules {
  readonly git: GitStatus;
  readonly #home: string;
  readonly #values: FunctionValues;
  readonly #isPreview: boolean;
  readonly #settingFiles: readonly string[];
  readonly #otherEnvFiles: readonly string[];
  readonly #mounts: readonly Mount[];
  /** By directory: whether it is that of installed packages, and the files that pip has put into it. */
  readonly #installed = new Map<string, true | ReadonlySet<string>>();
  /** By directory: whether it has code or pages. */
  readonly #hasCode = new Map<string, boolean>();
  readonly #ignoreRules = new Map<string, Rules>();

  /** @param home the function's directory, with links resolved */
  constructor(home: string, request: PrivacyRequest, values: FunctionValues) {
    const { settingFiles = [], otherEnvFiles = [], isPreview = false, volumes = [] } = request;
    this.#home = home;
    this.#values = values;
    this.#isPreview = isPreview;
    this.#settingFiles = realFiles(settingFiles);
    this.#otherEnvFiles = realFiles(otherEnvFiles);
    this.#mounts = volumes;
    this.git = new GitStatus(home);
  }

  /**
   * Returns the reason why a file is private, or undefined if it is packaged.
   * @param unneeded the reasons on which the caller does not act, so that Git may fail for them
   * @throws BatonError `io` if Git fails, and its answer decides about the file
   */
  async reasonFor(file: ProjectFile, unneeded: readonly Reason[] = []): Promise<Reason | undefined> {
    // A file that cannot be read is left to the archive, which reports it.
    if (!isCodeOrPage(file.path) && !isReadable(file.content)) return undefined;
    const reason = (await this.#ofSettings(file)) ?? this.#ofContent(file, unneeded);
    if (reason === undefined || this.isInstalled(file.content)) return undefined;
    return this.mayInclude(file, reason) && this.isIncluded(file) ? undefined : reason;
  }

  /** Whether a line in .batonignore can include the file. */
  mayInclude({ real }: ProjectFile, reason: Reason): boolean {
    return !this.#isPreview || (reason !== 'sets a secret' && !this.#otherEnvFiles.includes(real));
  }

  /**
   * Whether the user has already decided that the function runs without the file, so that its absence is no
   * reason to refuse the deployment. That is so if .batonignore lists it, if it is a file of settings whose
   * variables are deployed or this is a preview, and if it is data at a volume's path.
   */
  isDecided(file: ProjectFile, reason: Reason): boolean {
    if (this.isExcluded(file)) return true;
    if (reason === 'settings') return this.#isPreview || this.#settingFiles.includes(file.real);
    return reason === 'volume' || (reason === 'database' && this.#mountOf(file) !== undefined);
  }

  /** Whether .batonignore lists the file. */
  isExcluded({ path }: Pick<ProjectFile, 'path'>): boolean {
    return this.#verdict(path, false) === 'ignored';
  }

  /**
   * Returns the highest of the directories that make the file private (`#privateParents`), or undefined if
   * there is none. A line with "!" for that directory in .batonignore would include the file.
   */
  directoryOf(file: ProjectFile): string | undefined {
    return this.#privateParents(file).at(-1);
  }

  /** Whether the path looks like the output of a build. */
  isOutput(path: string): boolean {
    const name = pathFrom(this.#home, path);
    return IN_ROUTED_OUTPUT.test(name) || IN_OUTPUT.test(name);
  }

  /** Checks the first three reasons of the header's table. */
  async #ofSettings(file: ProjectFile): Promise<Reason | undefined> {
    const { path, real } = file;
    const isOwn = this.#settingFiles.includes(real);
    if (/\/baton\.ya?ml$/.test(path) || (isOwn && /\.(?:ya?ml|json)$/.test(real))) return 'project file';
    if (isOwn || this.#otherEnvFiles.includes(real)) return 'settings';
    return (await this.secretsSetIn(file)).length > 0 ? 'sets a secret' : undefined;
  }

  /** Returns the function's secrets to which the file gives a value. */
  async secretsSetIn({ path, content, stat }: ProjectFile): Promise<readonly string[]> {
    // The output of these frameworks is exempt, because they cannot start without the JSON files that they
    // have written. A file such as .env in that output still counts.
    if (IN_ROUTED_OUTPUT.test(pathFrom(this.#home, path)) && !isMeantForValues(content, stat, path))
      return [];
    const names = namesSetIn(content, stat, path);
    if (names.length === 0) return [];
    const { secrets } = await this.#values();
    return names.filter((name) => secrets.includes(name));
  }

  /** Checks the last three reasons of the header's table. */
  #ofContent(file: ProjectFile, unneeded: readonly Reason[]): Reason | undefined {
    const { path, real } = file;
    const needs = (reason: Reason) => (): boolean =>
      !unneeded.includes(reason) &&
      !this.isExcluded(file) &&
      !this.isIncluded(file) &&
      !this.isInstalled(file.content);
    const mount = this.#mountOf(file);
    const ofData = mount?.isReadOnly === false ? 'volume' : isDatabase(file) ? 'database' : undefined;
    // A journal is also judged by its database, because a line such as *.db does not match it.
    const names = new Set([real, path, databaseOf(file)]);
    if (ofData !== undefined && [...names].some((name) => this.git.ignores(name, needs(ofData))))
      return ofData;
    const looksSecret = this.#looksSecret(file, () => this.git.ignores(real, needs('secret')));
    return looksSecret && !this.git.tracks(real, needs('secret')) ? 'secret' : undefined;
  }

  #looksSecret({ path, content, stat }: ProjectFile, isIgnored: () => boolean): boolean {
    if (isCodeOrPage(path)) return false;
    if (IN_ROUTED_OUTPUT.test(pathFrom(this.#home, path)) && !/\/\.env[^/]*$|\.(?:pem|key)$/.test(path))
      return false;
    if (isSecretOfProgram(content, stat, path)) return true;
    if (isVariableFile(content, stat, path) && isIgnored()) return true;
    // A directory such as src/credentials is a part of the application, unless Git ignores the file.
    const hasCode = (directory: string): boolean =>
      this.#hasCode.getOrInsertComputed(directory, () =>
        entriesOf(directory).some(({ name }) => isCodeOrPage(name)),
      );
    return this.#parents(path).some(
      (at) => hasSecretName(at) && (!hasCode(at) || (!this.isOutput(path) && isIgnored())),
    );
  }

  /** Whether a line with "!" in .batonignore names the file, or a directory above it. */
  includes({ path }: ProjectFile): boolean {
    const verdicts = [
      this.#verdict(path, false),
      ...this.#parents(path).map((at) => this.#verdict(at, true)),
    ];
    return verdicts.includes('included');
  }

  /** Whether .batonignore includes a private file. */
  isIncluded(file: ProjectFile): boolean {
    const own = this.#verdict(file.path, false) ?? this.#verdict(databaseOf(file), false);
    if (own !== undefined) return own === 'included';
    const top = this.directoryOf(file);
    return this.#parents(file.path).some(
      (at) => top !== undefined && contains(top, at) && this.#verdict(at, true) === 'included',
    );
  }

  /**
   * Returns the directories that make a file private: those with a name such as `secrets`, and those at a
   * volume's path. A line with "!" for a directory includes the file only if it names one of these, or a
   * directory inside one. A line such as `!src/` merely undoes an earlier line, and is not meant for the
   * secrets in that directory.
   */
  #privateParents(file: ProjectFile): readonly string[] {
    const mount = this.#mountOf(file);
    const isMounted = (at: string): boolean =>
      mount !== undefined &&
      file.mounted.some((name) => contains(mount.path, join(name, relative(file.path, at))));
    return this.#parents(file.path).filter((at) => hasSecretName(at) || isMounted(at));
  }

  /**
   * Returns the verdict of .batonignore. A file outside the function's directory follows the .batonignore
   * files above it.
   */
  #verdict(path: string, isDirectory: boolean): ReturnType<Rules['of']> {
    for (const directory of contains(this.#home, path) ? [this.#home] : ancestorsOf(dirname(path))) {
      const rules = this.#ignoreRules.getOrInsertComputed(directory, () =>
        ignoreRules(directory, IGNORE_FILE),
      );
      const verdict = rules.of(path, isDirectory);
      if (verdict !== undefined) return verdict;
    }
    return undefined;
  }

  #mountOf({ mounted }: ProjectFile): Mount | undefined {
    return this.#mounts.find((mount) => mounted.some((path) => contains(mount.path, path)));
  }

  /** Returns the directories above the path that do not contain the function, nearest first. */
  #parents(path: string): readonly string[] {
    return ancestorsOf(dirname(path)).filter((at) => !contains(at, this.#home));
  }

  /**
   * Whether a file is in a Python environment, in the target of `pip install --target`, or among the packages
   * of Yarn, Go, PHP or Ruby.
   */
  isInstalled(file: string): boolean {
    return [...this.#parents(file), this.#home].some((at) => {
      const installed = this.#installedIn(at);
      return typeof installed === 'boolean' ? at !== this.#home : installed.has(pathFrom(at, file));
    });
  }

  #installedIn(at: string): true | ReadonlySet<string> {
    const known = this.#installed.get(at);
    if (known !== undefined) return known;
    const marks = basename(at) === 'vendor' ? ['modules.txt', 'autoload.php'] : ['pyvenv.cfg', 'conda-meta'];
    const isWhole =
      /\/\.yarn\/(?:cache|unplugged)$|\/vendor\/bundle$/.test(at) ||
      marks.some((name) => existsSync(join(at, name)));
    const records = isWhole ? [] : entriesOf(at).filter(({ name }) => name.endsWith('.dist-info'));
    const lines = records.flatMap(({ name }) => linesOf(join(at, name, 'RECORD')));
    const found = isWhole || new Set(lines.map((line) => line.replace(/,.*/, '')));
    this.#installed.set(at, found);
    return found;
  }
}

function realFiles(files: readonly string[]): readonly string[] {
  return files.filter((file) => statOf(file)?.isFile() === true).map((file) => realpathSync(file));
}

/** Returns the path of a journal's database, and any other file's own path. */
function databaseOf(file: ProjectFile): string {
  return JOURNAL.test(file.path) && isDatabase(file) ? file.path.replace(JOURNAL, '') : file.path;
}

/** Whether a file is a database of SQLite, or the journal of one, which has its latest rows. */
function isDatabase({ content, stat }: ProjectFile): boolean {
  const main = content.replace(JOURNAL, '');
  const size = main === content ? stat.size : (statOf(main)?.size ?? 0);
  return size > 0 && size % PAGE_BYTES === 0 && headOf(main, 16) === 'SQLite format 3\0';
}
