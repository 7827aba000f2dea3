/** The key `envFile` of a project file. Its files hold production's values, so a preview gets only their names. */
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
  /** Files that this checkout lacks, as is usual in CI. Their names are unknown. */
  readonly missingFiles: readonly string[];
}

export interface FromEnvFiles {
  /** Absolute paths of the files that its key `envFile` names. The document has their variables, unless it is a preview's. */
  readonly envFiles?: readonly string[];
  /** The variables in those files, with the listed secrets, which the document omits. */
  readonly fileVariables?: Readonly<Record<string, string>>;
  /** The variables that it has from those files, and that are in single quotes there. */
  readonly literalVariables?: readonly string[];
  /** Set for a preview of a function with that key. */
  readonly withheld?: Withheld;
}

/**
 * Replaces the key `envFile` by the variables in its files. Later files override earlier ones, and `env` overrides all.
 * @param secrets the names that any function lists. A function that lists its secrets gets none of them as a variable, as under `baton dev`
 */
export function withEnvFiles<One extends { readonly document: Document; readonly where: string }>(
  described: One,
  base: string,
  secrets: ReadonlySet<unknown>,
  isPreview: boolean,
): One & FromEnvFiles {
  const { envFile, ...document } = described.document;
  if (envFile === undefined) return described;
  const key = `${described.where}envFile`;
  const envFiles = [envFile].flat().map((name: unknown) => {
    if (typeof name !== 'string' || name === '')
      throw usage(key, 'not a path', 'write envFile: .env, or a list of paths');
    const file = resolve(base, name);
    if (isPreview || isFile(file)) return file;
    throw usage(key, `there is no file ${name}`, 'create it, or give its path relative to this file');
  });
  const all = envFiles.filter(isFile).flatMap((file) => parseAssignments(readTextFile(file), shown(file)));
  const own = document['env'] ?? {};
  const taken = [...new Map(all.map((one) => [one.name, one])).values()].filter(
    ({ name }) => !Object.hasOwn(own, name) && (document['secrets'] === undefined || !secrets.has(name)),
  );
  if (isPreview) {
    const missingFiles = envFiles.filter((file) => !isFile(file)).map(shown);
    return { ...described, document, envFiles, withheld: { names: namesOf(taken), missingFiles } };
  }
  return {
    ...described,
    document: { ...document, env: { ...valuesOf(taken), ...own } },
    envFiles,
    fileVariables: valuesOf(all),
    literalVariables: namesOf(taken.filter(({ isLiteral }) => isLiteral)),
  };
}

const isFile = (file: string): boolean => statSync(file, { throwIfNoEntry: false })?.isFile() === true;

const shown = (file: string): string => relative('.', file);

const namesOf = (assignments: readonly Assignment[]): string[] => assignments.map(({ name }) => name);

const valuesOf = (assignments: readonly Assignment[]): Record<string, string> =>
  Object.fromEntries(assignments.map(({ name, value }) => [name, value]));
