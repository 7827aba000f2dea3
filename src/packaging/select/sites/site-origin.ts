/**
 * Relates the files of a static site to its project: whether a build wrote them, from which file it copied
 * them, and whether Git ignores them. A built site is packaged from the work copy, a copy of the project in
 * which the build ran. But the user's ignore rules name paths in the project itself, so site-files.ts and
 * site-listing.ts need both views. A `name` is a file's path in the site.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { GitIgnore } from '../../common/git-ignore.ts';
import { contains, statOf } from '../../../sources/paths.ts';
import { USUAL_OUTPUTS } from '../../common/output-directories.ts';

/** Builds copy these directories into their output unchanged. */
const COPIED = ['public', 'static'];

export class SiteOrigin {
  /** The site's directory in the project. It may exist only in the work copy. */
  readonly directory: string;
  /** The directory of the project. */
  readonly home: string;
  readonly #served: string;
  readonly #git: GitIgnore;
  /** Whether Git ignores the whole site, which is then the output of a build. */
  readonly #isOutput: boolean;

  /**
   * @param served the directory whose files are served
   * @param built the work copy of `home`, or `home` itself
   */
  constructor(served: string, home: string, built: string) {
    const copy = realpathSync(built);
    const deployed = realpathSync(home);
    this.#served = served;
    this.directory = contains(copy, served) ? join(deployed, relative(copy, served)) : served;
    const parent = dirname(this.directory);
    const isBelowProject = this.directory === deployed && existsSync(join(parent, 'package.json'));
    // If the user deploys a directory such as dist/ directly, the project is its parent.
    const isDeployedOutput = isBelowProject && USUAL_OUTPUTS.includes(basename(deployed));
    this.home = isDeployedOutput ? parent : contains(deployed, this.directory) ? deployed : parent;
    this.#git = new GitIgnore(this.home);
    this.#isOutput = this.#git.ignores(join(this.directory, 'index.html'), false);
  }

  /** Whether a build has written the file: the present build, or an earlier one of the user. */
  isGenerated(name: string): boolean {
    return this.#isOutput || this.#isWritten(name);
  }

  /**
   * Whether the file remains from an earlier build. That is so if the site is a build's output, and the
   * present build has written the index page but not this file.
   */
  isLeftOver(name: string): boolean {
    return this.#isOutput && this.#isWritten('index.html') && !this.#isWritten(name);
  }

  /**
   * Whether the present build has written the file. Its time shows that, because a work copy keeps the times
   * of the files that it has copied.
   */
  #isWritten(name: string): boolean {
    if (this.#served === this.directory) return false;
    const original = statOf(join(this.directory, name))?.mtimeMs ?? 0;
    return Math.abs(original - (statOf(join(this.#served, name))?.mtimeMs ?? 0)) >= 1;
  }

  /** Returns the file of the project that a build has copied to this name, if there is one. */
  copiedFrom(name: string): string | undefined {
    return COPIED.map((place) => join(this.home, place))
      .filter((place) => !contains(place, this.directory) && !contains(this.directory, place))
      .map((place) => join(place, name))
      .find((path) => existsSync(path));
  }

  /**
   * Whether Git ignores a file. A rule such as `dist/` would match every generated file. So a generated file
   * is judged by the file that it was copied from, or else as if it were at the top of the project.
   */
  isIgnored(name: string, isDirectory: boolean): boolean {
    if (!this.isGenerated(name)) return this.#git.ignores(join(this.directory, name), isDirectory);
    return !isDirectory && this.#git.ignores(this.copiedFrom(name) ?? join(this.home, name), false);
  }
}
