/**
 * Relates the files of a site to its project: whether a build wrote them, from which file it copied them, and
 * whether Git ignores them. A built site is served from the work copy in which the build ran, but the user's
 * rules name paths in the project. site-files.ts and site-listing.ts need both views.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { GitIgnore } from '../files/git-ignore.ts';
import { contains } from '../files/left-out.ts';
import { statOf } from '../files/source.ts';

/** Builds copy these directories into their output unchanged. */
const COPIED = ['public', 'static'];
const OUTPUT = /^(?:dist|build|out|_site)$/;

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
    const isDeployedOutput = isBelowProject && OUTPUT.test(basename(deployed));
    this.home = isDeployedOutput ? parent : contains(deployed, this.directory) ? deployed : parent;
    this.#git = new GitIgnore(this.home);
    this.#isOutput = this.#git.ignores(join(this.directory, 'index.html'), false);
  }

  isGenerated(name: string): boolean {
    return this.#isOutput || this.#isWritten(name);
  }

  /**
   * Whether it is the output of an earlier build, and the present build has written the index page but not
   * this file.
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
   * Whether Git ignores a file. A generated file is judged by its source, or else by its name, because rules
   * such as `dist/` match all of them.
   */
  isIgnored(name: string, isDirectory: boolean): boolean {
    if (!this.isGenerated(name)) return this.#git.ignores(join(this.directory, name), isDirectory);
    return !isDirectory && this.#git.ignores(this.copiedFrom(name) ?? join(this.home, name), false);
  }
}
