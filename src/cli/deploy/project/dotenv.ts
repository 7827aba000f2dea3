/** `.env` files beside a function: `dev` reads them, `deploy` only says what they have. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { readTextFile } from '../../../config/text.ts';
import type { Packaged } from '../../../packaging/packaged.ts';
import { parseVariables } from '../../files/env-file.ts';
import type { Described } from './functions-file.ts';
import { listedSecrets } from './required-secrets.ts';

type Variables = Readonly<Record<string, string>>;
type Deployed = Described & { readonly packaged?: Packaged | undefined };

const MANIFESTS = ['package.json', 'requirements.txt', 'pyproject.toml', 'Pipfile', 'go.mod', 'Procfile'];
/** Libraries that load `.env`, and the flag of Node and uvicorn. */
const LOADER =
  /dotenv|python.decouple|django.environ|\benvirons\b|pydantic.settings|@nestjs\/config|--env-file/i;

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
export function untakenVariables(functions: readonly Deployed[]): ReadonlyMap<string, readonly string[]> {
  const files = new Set(functions.flatMap(dotenvFiles));
  for (const { path = '' } of functions.filter(loadsDotenv)) files.delete(join(path, '.env'));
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

function loadsDotenv({ path, packaged }: Deployed): boolean {
  if (path === undefined || packaged?.hasDotenv !== true) return false;
  const manifests = MANIFESTS.map((name) => join(path, name)).filter(
    (file) => existsSync(file) && statSync(file).isFile(),
  );
  return [...packaged.keys.command, ...manifests.map((file) => readFileSync(file, 'latin1'))].some((text) =>
    LOADER.test(text),
  );
}

/** Nobody asked for the file, so a mistake in it is no error. */
function readIfValid(file: string): Variables {
  try {
    return readDotenv(file) ?? {};
  } catch {
    return {};
  }
}
