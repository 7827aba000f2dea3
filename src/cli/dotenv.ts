/** `.env` files beside a function: `dev` reads them, `deploy` only says what they have. */
import { existsSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { readTextFile } from '../config/text.ts';
import { parseVariables } from './env-file.ts';
import type { Described } from './functions-file.ts';
import { listedSecrets } from './required-secrets.ts';

type Variables = Readonly<Record<string, string>>;

/** Where the `.env` files of a function may be: beside the project file, then beside the code. The last one counts most. */
export function dotenvFiles({ path, base }: Pick<Described, 'path' | 'base'>): readonly string[] {
  const code = path !== undefined && existsSync(path) && !statSync(path).isDirectory() ? dirname(path) : path;
  const directories = [base, code].filter((directory) => directory !== undefined);
  return [...new Set(directories)].map((directory) => join(directory, '.env'));
}

/** Undefined: there is none. @throws BatonError `invalid-argument` */
export function readDotenv(file: string): Variables | undefined {
  const shown = relative('.', file);
  return existsSync(file) && statSync(file).isFile() ? parseVariables(readTextFile(shown), shown) : undefined;
}

/** Variables in `.env` files that none of the functions beside them has, by file. */
export function untakenVariables(functions: readonly Described[]): ReadonlyMap<string, readonly string[]> {
  const files = new Set(functions.flatMap(dotenvFiles));
  const untaken = [...files].map((file) => {
    const beside = functions.filter((described) => dotenvFiles(described).includes(file));
    const taken = new Set(
      beside.flatMap(({ document }) => [
        ...Object.keys(document['env'] ?? {}),
        ...(listedSecrets(document) ?? []),
      ]),
    );
    const names = Object.keys(readIfValid(file)).filter((name) => !taken.has(name));
    return [relative('.', file), names] as const;
  });
  return new Map(untaken.filter(([, names]) => names.length > 0));
}

/** Nobody asked for the file, so a mistake in it is no error. */
function readIfValid(file: string): Variables {
  try {
    return readDotenv(file) ?? {};
  } catch {
    return {};
  }
}
