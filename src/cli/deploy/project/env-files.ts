/**
 * Resolves the key `envFile` of a project file for functions-file.ts. That key names files of variables,
 * which are added to `env` in the function's document, the set of its keys. Those files have production's
 * values. So for a preview, a temporary copy beside production, only the names of the variables are taken.
 */
import { statSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { readTextFile } from '../../../config/text.ts';
import { usage } from '../../arguments/flags.ts';
import { parseAssignments, type Assignment } from '../../files/env-file.ts';
import type { Document } from '../layers/draft.ts';

/** The part of a function's description that a preview does not get. */
interface Withheld {
  /** The variables that production gets from the files. */
  readonly names: readonly string[];
  /** The files that this checkout lacks, as is usual in CI. The names of their variables are unknown. */
  readonly missingFiles: readonly string[];
}

/**
 * The part of the files that is read. A deployment reads the `values`, and a preview the `names`. `baton dev`
 * reads `nothing`, because it chooses among the files itself.
 */
export type EnvFileReading = 'values' | 'names' | 'nothing';

/** The fields that the key `envFile` adds to a function's description. */
export interface FromEnvFiles {
  /**
   * The absolute paths of the files that the key names. The document has their variables only if their
   * `values` were read, so not for a preview or under `baton dev`.
   */
  readonly envFiles?: readonly string[];
  /** The names of all variables in those files, including those that are listed as secrets. */
  readonly fileVariables?: readonly string[];
  /** The lines of those files whose values are in the document. */
  readonly fileLines?: readonly Assignment[];
  /** The variables that a preview does not get. The field is set only for a preview. */
  readonly withheld?: Withheld;
}

/**
 * Replaces the key `envFile` by the variables in its files. Later files override earlier ones, and `env`
 * overrides all.
 * @param base the directory that the paths are relative to
 * @param secrets the names that any function lists under its key `secrets`. If this function has that key
 * too, it gets none of these names as a variable, as under `baton dev`.
 */
export function withEnvFiles<One extends { readonly document: Document; readonly where: string }>(
  described: One,
  base: string,
  secrets: ReadonlySet<unknown>,
  reading: EnvFileReading,
): One & FromEnvFiles {
  const { envFile, ...document } = described.document;
  if (envFile === undefined) return described;
  const key = `${described.where}envFile`;
  const envFiles = [envFile].flat().map((name: unknown) => {
    if (typeof name !== 'string' || name === '')
      throw usage(key, 'not a path', 'write envFile: .env, or a list of paths');
    const file = resolve(base, name);
    if (reading !== 'values' || isFile(file)) return file;
    throw usage(key, `there is no file ${name}`, 'create it, or give its path relative to this file');
  });
  if (reading === 'nothing') return { ...described, document, envFiles };
  const all = envFiles.filter(isFile).flatMap((file) => parseAssignments(readTextFile(file), shown(file)));
  const own = document['env'] ?? {};
  const taken = [...new Map(all.map((one) => [one.name, one])).values()].filter(
    ({ name }) => !Object.hasOwn(own, name) && (document['secrets'] === undefined || !secrets.has(name)),
  );
  if (reading === 'names') {
    const missingFiles = envFiles.filter((file) => !isFile(file)).map(shown);
    const withheld = { names: namesOf(taken), missingFiles };
    return { ...described, document, envFiles, fileVariables: namesOf(all), withheld };
  }
  return {
    ...described,
    document: { ...document, env: { ...valuesOf(taken), ...own } },
    envFiles,
    fileVariables: namesOf(all),
    fileLines: taken,
  };
}

const isFile = (file: string): boolean => statSync(file, { throwIfNoEntry: false })?.isFile() === true;

const shown = (file: string): string => relative('.', file);

const namesOf = (assignments: readonly Assignment[]): string[] => assignments.map(({ name }) => name);

const valuesOf = (assignments: readonly Assignment[]): Record<string, string> =>
  Object.fromEntries(assignments.map(({ name, value }) => [name, value]));
