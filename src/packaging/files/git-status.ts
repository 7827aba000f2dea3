/**
 * Finds out whether Git tracks or ignores a file. private-rules.ts uses that to decide whether a file stays
 * out of the artifact. Git is asked for a list of all tracked files and one of all ignored files, at most
 * once for each repository.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { GitIgnore } from './git-ignore.ts';
import { ancestorsOf, contains } from './left-out.ts';

const TIMEOUT_MS = 30_000;
const OUTPUT_BYTES = 268_435_456;
const LISTS = {
  tracked: ['--cached'],
  ignored: ['--others', '--ignored', '--exclude-standard', '--directory'],
} as const;

export class GitStatus {
  readonly #home: string;
  readonly #lists = new Map<string, ReadonlySet<string>>();
  #rules: GitIgnore | undefined;

  /** @param home the deployed directory, with links resolved */
  constructor(home: string) {
    this.#home = home;
  }

  /** Whether Git tracks a file. It is false without a repository, or if Git cannot read that. */
  tracks(file: string): boolean {
    return this.#list('tracked', file).has(file);
  }

  /**
   * Whether Git ignores a file. `.gitignore` counts without a repository too. Git adds the user's own rules,
   * such as `.git/info/exclude`.
   */
  ignores(file: string): boolean {
    if (this.tracks(file)) return false;
    if ((this.#rules ??= new GitIgnore(this.#home)).ignores(file, false)) return true;
    const ignored = this.#list('ignored', file);
    // If the deployed directory itself is ignored, as dist/ is, that shows nothing about its files.
    if (ancestorsOf(this.#home).some((at) => ignored.has(at))) return false;
    return ancestorsOf(file).some((at) => !contains(at, this.#home) && ignored.has(at));
  }

  /**
   * Returns a list of absolute paths from the repository that is nearest to a file, which may be a submodule.
   */
  #list(name: keyof typeof LISTS, file: string): ReadonlySet<string> {
    const root = ancestorsOf(dirname(file)).find((at) => existsSync(join(at, '.git')));
    if (root === undefined) return new Set();
    const list = this.#lists.get(`${name} ${root}`) ?? listFiles(root, LISTS[name]);
    this.#lists.set(`${name} ${root}`, list);
    return list;
  }
}

function listFiles(root: string, flags: readonly string[]): ReadonlySet<string> {
  // Git's variables are dropped, because in a hook they name the hook's repository, by paths from another
  // directory.
  const { GIT_DIR: _directory, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...env } = process.env;
  // fsmonitor is turned off, because a repository's configuration can name a program for it.
  const { status, stdout } = spawnSync('git', ['-c', 'core.fsmonitor=', 'ls-files', '-z', ...flags], {
    cwd: root,
    env,
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
    maxBuffer: OUTPUT_BYTES,
  });
  const names = status === 0 ? stdout.split('\0').slice(0, -1) : [];
  return new Set(names.map((name) => `${root}/${name.replace(/\/$/, '')}`));
}
