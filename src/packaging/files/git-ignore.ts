/** The `.gitignore` files of a project, for modules and for sites. */
import { dirname } from 'node:path';
import { ancestorsOf, contains, ignoreRules, type Rules } from './left-out.ts';
import { projectRoot } from './project-root.ts';

export class GitIgnore {
  readonly #home: string;
  readonly #root: string;
  /** By directory. */
  readonly #rules = new Map<string, Rules>();

  /** @param home the deployed directory */
  constructor(home: string) {
    this.#home = home;
    this.#root = projectRoot(home);
  }

  /** The nearest file with a matching rule decides. The path need not exist. */
  ignores(path: string, isDirectory: boolean): boolean {
    for (const rules of this.#above(path)) {
      // Rules that ignore the deployed directory itself, such as dist/, say nothing about its files.
      if (rules.of(this.#home, true) === 'ignored') break;
      const verdict = rules.of(path, isDirectory);
      if (verdict !== undefined) return verdict === 'ignored';
    }
    return false;
  }

  #above(path: string): readonly Rules[] {
    return ancestorsOf(dirname(path))
      .filter((directory) => contains(this.#root, directory))
      .map((directory) => {
        const rules = this.#rules.get(directory) ?? ignoreRules(directory, '.gitignore');
        this.#rules.set(directory, rules);
        return rules;
      });
  }
}
