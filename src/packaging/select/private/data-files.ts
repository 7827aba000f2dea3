/**
 * Finds the data files that a function's code reads, which are its files of settings, such as JSON or YAML. A
 * name in one of them counts like a name in the code. So readers.ts searches them for the names of files that
 * are left out of the artifact, and development-packages.ts for those of packages. A stage is an environment
 * such as development or production.
 */
import { basename, dirname, extname, join } from 'node:path';
import { isReadable, statOf } from '../../../sources/paths.ts';
import { isForBrowsers, referencesIn } from '../../common/references.ts';
import { codeOf, linesOf } from '../../../sources/source.ts';

const DATA = /\.(?:json[c5]?|ya?ml|toml|ini|conf|cfg|properties)$/;
/** Matches manifests, which do not count, because they name all packages and the files of all scripts. */
const MANIFEST = /\/(?:package|tsconfig[^/]*|[^/]*-lock|npm-shrinkwrap|pyproject)\.\w+$/;
const FOR_ANOTHER_STAGE = /(?:^|[._-])(?:dev|development|test|testing|ci|staging|example|sample)[._-]/;
const FOR_PRODUCTION = /^([\w.-]*?)prod(?:uction)?(\.\w+)$/;
/** A file of more bytes is taken to have no settings. */
const MAX_BYTES = 131_072;
/** Matches the computed part of a file's name in code: `${stage}`, `{stage}`, `%s` or `' + stage + '`. */
const PLACEHOLDER = String.raw`(?:\$?\{[^}\n]*\}|%s|['"]\s*\+[^+\n]+\+\s*['"])`;

/** A file's path in the project, and the path from which its content is read, which may be a build's copy. */
export interface OwnFile {
  readonly path: string;
  readonly content: string;
}

/**
 * Returns those of the files that are data files, and that the code or a command names, directly, by their
 * directory, or by a name that is built from the stage. Large and unreadable files are left out.
 * @param words the words of the commands, which run in `directories`
 */
export function dataFilesOf<File extends OwnFile>(
  files: readonly File[],
  code: readonly OwnFile[],
  directories: readonly string[],
  words: ReadonlySet<string>,
): readonly File[] {
  const data = files.filter(({ path }) => DATA.test(path) && !MANIFEST.test(path));
  if (data.length === 0) return [];
  const named = new Set([
    ...directories.flatMap((at) => [...words].map((word) => join(at, word))),
    ...code.flatMap((one) => pathsIn(one, directories)),
  ]);
  // A file also counts if its directory is named, unless that is a working directory or has files for
  // browsers, or the file is for another stage than production.
  const isInNamed = (path: string): boolean =>
    named.has(dirname(path)) &&
    !directories.includes(dirname(path)) &&
    !isForAnotherStage(path) &&
    !isForBrowsers(`${basename(dirname(path))}/`);
  return data.filter(({ path, content }) => {
    const isRead =
      named.has(path) ||
      named.has(path.slice(0, -extname(path).length)) ||
      isInNamed(path) ||
      (FOR_PRODUCTION.test(basename(path)) && code.some((one) => composes(one, path)));
    return isRead && (statOf(content)?.size ?? Infinity) <= MAX_BYTES && isReadable(content);
  });
}

/**
 * Whether the code names the file's directory, as in `config/${stage}.json`, or builds its name from the
 * stage. It is false for a file of another stage, such as dev.json.
 */
export function mayChoose(code: OwnFile, path: string, directories: readonly string[]): boolean {
  if (isForAnotherStage(path)) return false;
  const directory = dirname(path);
  return (
    (!directories.includes(directory) && pathsIn(code, directories).includes(directory)) ||
    composes(code, path)
  );
}

/** Returns the keys and values of a data file, which need no quotes in most formats. */
export function wordsOf(file: string): readonly string[] {
  return linesOf(file).flatMap((line) => line.split(/[\s"'`,=[\]{}]+|:(?:\s|$)/));
}

function isForAnotherStage(path: string): boolean {
  return FOR_ANOTHER_STAGE.test(basename(path));
}

/**
 * Whether the code builds the name of a file for production, as `config.${stage}.json` gives
 * config.production.json.
 */
function composes({ content }: OwnFile, path: string): boolean {
  const [, before, extension] = FOR_PRODUCTION.exec(basename(path)) ?? [];
  if (before === undefined) return false;
  const name = `${before.replaceAll('.', '\\.')}${PLACEHOLDER}${before === '' ? `\\${extension}` : ''}`;
  return new RegExp(`['"\`/]${name}`).test(codeOf(content));
}

/**
 * Returns the absolute paths that a module names, without mere guesses. A relative path may start at the
 * module or at the working directory.
 */
export function pathsIn({ path, content }: OwnFile, directories: readonly string[]): readonly string[] {
  const { paths, imports } = referencesIn(content, true);
  const own = [
    ...paths.filter(({ isGuess }) => !isGuess).map(({ parts }) => join(...parts)),
    // The import of a directory does not name it, because it loads only its index.
    ...imports.filter((name) => name.startsWith('.') && (name.endsWith('/') || !isDirectory(path, name))),
  ];
  return [dirname(path), ...directories].flatMap((at) =>
    own.map((name) => join(at, name).replace(/\/$/, '')),
  );
}

function isDirectory(importer: string, name: string): boolean {
  return statOf(join(dirname(importer), name))?.isDirectory() === true;
}
