/**
 * Names a bundled file as its author knows it. After a build, the bundler reads the files in a work copy,
 * which is a copy of the project in the build cache. Errors and source maps should name the project's own
 * files instead. package-module.ts and `baton dev` (real-sources.ts) use this.
 */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import type { Code } from '../artifact/plan.ts';
import { contains } from '../files/left-out.ts';
import { packageDirectory } from '../files/project-root.ts';

/**
 * Returns the project's own file for one in the work copy. A file that the project lacks, such as new output
 * of a build, keeps its path.
 * @param project the function's directory
 * @param copy the path of that directory in the work copy
 */
export function originalOf(file: string, project: string, copy: string): string {
  const original = resolve(project, relative(copy, file));
  return existsSync(original) ? original : file;
}

export interface SourceNames {
  /** Returns the absolute path of the original file, for a source map. */
  readonly absolute: (file: string) => string;
  /** Returns the file's path from the project's directory, for an error. */
  readonly fromProject: (file: string) => string;
}

/**
 * Returns the functions that name the files of one function's code.
 * @param shown the function's path as the user named it
 */
export function sourceNames(shown: string, { path, stat, projectDirectory, isBuilt }: Code): SourceNames {
  const real = realpathSync(path);
  const own = isBuilt === true && existsSync(shown) ? realpathSync(shown) : real;
  const root = (): string => {
    if (projectDirectory !== undefined) return realpathSync(projectDirectory);
    if (stat.isDirectory()) return own;
    const here = process.cwd();
    return packageDirectory(dirname(own)) ?? (here !== '/' && contains(here, own) ? here : dirname(own));
  };
  return {
    absolute: (file) => (own === real ? file : originalOf(file, own, real)),
    fromProject: (file) => relative(root(), resolve(own, relative(real, file))),
  };
}
