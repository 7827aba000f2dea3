/**
 * Warns of a project that keeps state in files. Each sandbox has its own files, and they end with it. Jails report the files that they
 * discard, so source text counts only for workers without jails.
 */
import { basename, join, relative } from 'node:path';
import { listed } from './file-choice.ts';
import type { Surroundings } from '../kinds/project.ts';
import { manifestOf } from '../node/installed-packages.ts';
import { ownFiles } from './own-files.ts';
import { isForDevelopment, referencesIn } from './references.ts';
import { headOf, headTextOf, statOf } from './source.ts';

const MAX_READ_FILES = 300;
/** Packages and modules of Node and Python. */
const STORES = new Set([
  ...['sqlite3', 'sqlite', 'better-sqlite3', 'node:sqlite', 'lowdb', 'nedb', 'level', 'session-file-store'],
  ...['aiosqlite', 'shelve', 'tinydb'],
]);
const GO_STORES = /github\.com\/mattn\/go-sqlite3|modernc\.org\/sqlite|go\.etcd\.io\/bbolt/g;
const DATABASE_PATH = /^[\w./-]*\w\.sqlite3?$(?<!backends\.sqlite3)|^sqlite(?:\+\w+)?:\/\/\/[^:]/;
const UPLOADS = /^(?:\.\/)?(?:(?:public|static)\/)?uploads?\/?$/;
const DATABASE_VARIABLE = /^(?:\w+_)?DATABASE_UR[LI]$/;
const DATABASE_SERVER = /^(?:postgres|postgis|mysql|mariadb|mssql|sqlserver|cockroach|mongodb)[\w+]*:/;

/**
 * Projects use SQLite where no variable names a database server. The value of a secret is not known, but a file needs no secret.
 * @param path a function's directory, or its only file
 */
export async function stateWarnings(
  path: string,
  surroundings: () => Promise<Pick<Surroundings, 'variables' | 'secrets' | 'isJailed'> | undefined>,
): Promise<readonly string[]> {
  const { ofFiles, ofSource } = signsOfState(path);
  if (ofFiles.length + ofSource.length === 0) return [];
  const isOfSqlite = (sign: string): boolean => /sqlite|\.db$/.test(sign);
  const { variables = {}, secrets = [], isJailed = false } = (await surroundings()) ?? {};
  const all = [...new Set([...ofFiles, ...(isJailed ? [] : ofSource)])];
  const hasServer =
    secrets.some((name) => DATABASE_VARIABLE.test(name)) ||
    Object.entries(variables).some(
      ([name, value]) => DATABASE_VARIABLE.test(name) && DATABASE_SERVER.test(value),
    );
  const signs = all.filter((sign) => !hasServer || !isOfSqlite(sign));
  if (signs.length === 0) return [];
  return [
    `warning: it seems to keep state in files (${listed(signs)}); each sandbox has its own copy, which is lost when the sandbox stops; keep data that changes in a database server or an object store`,
  ];
}

function signsOfState(path: string): Readonly<Record<'ofFiles' | 'ofSource', readonly string[]>> {
  const isDirectory = statOf(path)?.isDirectory() === true;
  const { files, directories } = isDirectory ? ownFiles(path) : { files: [path], directories: [] };
  const own = files.filter((file) => !isForDevelopment(relative(path, file)));
  const code = own
    .filter((file) => /\.(?:py|[cm]?[jt]s)$/.test(file))
    .slice(0, MAX_READ_FILES)
    .map(referencesIn);
  const goModule = join(path, 'go.mod');
  const ofFiles = [
    ...Object.keys(manifestOf(path).dependencies ?? {}).filter((name) => STORES.has(name)),
    ...(own.includes(goModule)
      ? (headTextOf(goModule, 65_536)
          .replaceAll(/.*\/\/ indirect/g, '')
          .match(GO_STORES) ?? [])
      : []),
    ...own
      .filter((file) => /\.(?:db|sqlite3?)$/.test(file) && headOf(file).startsWith('SQLite format 3'))
      .map((file) => basename(file)),
    ...directories.map((directory) => `${relative(path, directory)}/`).filter((name) => UPLOADS.test(name)),
  ];
  const ofSource = [
    ...code.flatMap(({ imports }) => imports).filter((name) => STORES.has(name)),
    ...code
      .flatMap(({ paths }) => paths.flatMap(({ parts }) => parts))
      .filter((part) => DATABASE_PATH.test(part))
      .map((part) => part.replace(/^(?:\.\.?\/)+/, '')),
  ];
  return { ofFiles, ofSource };
}
