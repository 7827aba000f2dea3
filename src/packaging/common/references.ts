/**
 * Finds the paths and imports in JavaScript and Python code, from which packaging guesses the files and
 * packages that a function needs. It searches the text, and does not parse it, so it finds more than the code
 * uses. named-files.ts looks the results up on the disk.
 */
import { statSync } from 'node:fs';
import { extname } from 'node:path';
import { readSourceText } from '../../config/text.ts';
import { withOwnPlaces } from './python/python-places.ts';
import { factOf } from './file-facts.ts';
import { codeOf, headOf, isPython, isScript } from '../../sources/source.ts';

/** A file of more bytes is not searched. It is taken to be generated, with its dependencies inside. */
export const MAX_SCANNED_BYTES = 2_097_152;
const IMPORT = /(?:\bfrom|\bimport|\b(?:require|import)\()\s*(['"])([^'"\n]{1,200})\1/g;
const RESOLVE = /\b(?:require|import\.meta)\.resolve\(\s*(['"])([^'"\n]{1,200})\1/g;
const PYTHON_IMPORT = /^[ \t]*(?:from[ \t]+(\w+)|import[ \t]+([\w., ]+))/gm;
const LITERAL = /(['"`])([^'"`\n]{0,200})\1/g;
/**
 * Matches the text between two parts of one path, which are arguments of join(), or operands of pathlib's
 * operator.
 */
const JOINED = /^\s*[,/]\s*$/;
/** Matches the words near which a literal of a single word may be a file's name. */
const ABOUT_FILES = /static|serve|join|resolve|dir|path|root|view|template|folder|read|open|file|load|cwd/i;
/**
 * Matches the code before a literal that is an argument or the value of such a word, as in `static('dist')`
 * or `root: 'dist'`.
 */
const FOR_FILES = new RegExp(
  String.raw`(?:${ABOUT_FILES.source})\w*(?:\((?:[^(){}]|\([^()]*\))*|['"]?\s*[:=/][^;,(){}\n]*|['"],\s*)$`,
  'i',
);
/**
 * Matches the code around a literal that starts at the module's directory. The literal is replaced by a zero
 * byte.
 */
const FROM_MODULE = /(?:__dirname|import\.meta\.dirname)\s*[,+]\s*\0|\0\s*,\s*import\.meta\.url/;
const CONTEXT_CHARS = 80;
/**
 * The most literals in one path, since a longer run of them is a list. Each beginning of a path is looked up,
 * so the bound keeps the time linear.
 */
const MAX_PARTS = 16;

export interface NamedPath {
  /** The literals that form the path. `join(here, '..', 'public')` has two. */
  readonly parts: readonly string[];
  /** Whether the path certainly starts at the module's own directory. */
  readonly isFromModule: boolean;
  /**
   * True if the path is a single word that merely stands near code about files, so that it may mean something
   * else.
   */
  readonly isGuess: boolean;
}

export interface References {
  /** The relative paths that the code names. */
  readonly paths: readonly NamedPath[];
  /** The directories above the module that it may add to Python's `sys.path`. */
  readonly searched?: readonly NamedPath[];
  /** The imports as they are written. For Python, they are the names of top-level modules. */
  readonly imports: readonly string[];
  /**
   * The literal arguments of `require.resolve` and `import.meta.resolve`, which a bundler does not follow.
   */
  readonly resolved: readonly string[];
  /** The string literals of up to 200 characters. The list is empty for Python. */
  readonly texts: readonly string[];
}

/**
 * Whether a file is a script for Node without an extension, such as the bin/www of Express. The file must
 * exist and be readable.
 */
export function isNodeProgram(file: string): boolean {
  return extname(file) === '' && /^#!.*\bnode\b/.test(headOf(file));
}

/** Whether a path is in a directory whose files are usually for browsers. */
export function isForBrowsers(path: string): boolean {
  return /(?:^|\/)(?:public|static|assets|client)\//.test(path);
}

/**
 * Whether a file is named like a test or like the configuration of a common tool, which do not run in a
 * sandbox.
 * @param path the path relative to the project
 */
export function isForDevelopment(path: string): boolean {
  return /(?:^|\/)(?:tests?|__tests__|e2e|coverage)\/|\.(?:test|spec|stories)\.\w+$|(?:^|\/)(?:test_[^/]*\.py|(?:eslint|prettier|vite|vitest|jest|webpack|rollup|tsup|playwright)\.config\.\w+)$/.test(
    path,
  );
}

/**
 * Returns the references in a file, and none if it is no code, or too large.
 * @param isCode whether it is code; by default, its extension decides
 */
export function referencesIn(file: string, isCode: boolean = isScript(file) || isPython(file)): References {
  const stat = isCode ? statSync(file, { throwIfNoEntry: false }) : undefined;
  if (stat === undefined || stat.size > MAX_SCANNED_BYTES)
    return { paths: [], imports: [], resolved: [], texts: [] };
  return factOf('references', file, () => scan(file), stat);
}

function scan(file: string): References {
  if (isPython(file)) {
    const code = readSourceText(file).replaceAll(/^[ \t]*#.*$/gm, '');
    const names = [...code.matchAll(PYTHON_IMPORT)].flatMap(
      ([, one, several = '']) => one ?? several.split(','),
    );
    const imports = names.flatMap((name) => /\w+/.exec(name)?.[0] ?? []);
    // Flask reads these by default.
    const implied = /\bFlask\(/.test(code) ? ['templates', 'static'] : [];
    const paths = pathsIn(withOwnPlaces(code));
    const searched = /\bsys\.path\b/.test(code)
      ? paths.filter(({ parts }) => /^\.\.[./]*$/.test(parts.join('/')))
      : [];
    return { paths: [...paths, ...implied.map(byDefault)], searched, imports, resolved: [], texts: [] };
  }
  const code = codeOf(file);
  const all = (pattern: RegExp): readonly string[] =>
    [...code.matchAll(pattern)].map(([, , text = '']) => text);
  const imports = all(IMPORT);
  // Express, and the package "config", read these by default.
  const implied = [
    ...(/\.(?:render|view)\(/.test(code) ? ['views'] : []),
    ...(imports.includes('config') ? ['config'] : []),
  ];
  return {
    paths: [...pathsIn(code.replaceAll(IMPORT, '')), ...implied.map(byDefault)],
    imports,
    resolved: all(RESOLVE),
    texts: all(LITERAL),
  };
}

/** Returns a path that a framework reads without the code naming it. */
function byDefault(name: string): NamedPath {
  return { parts: [name], isFromModule: false, isGuess: false };
}

/**
 * Finds the string literals that may be paths. Literals with only a comma or a slash between them are joined
 * to one path.
 */
function pathsIn(code: string): readonly NamedPath[] {
  const paths: NamedPath[] = [];
  let joined: (NamedPath & { parts: string[] }) | undefined;
  let end = 0;
  for (const { 0: whole, 2: text = '', index } of code.matchAll(LITERAL)) {
    const before = code.slice(Math.max(0, index - CONTEXT_CHARS), index);
    if (!JOINED.test(code.slice(end, index))) joined = undefined;
    end = index + whole.length;
    const path = fixedPart(text, before);
    const isWord = !/[./]/.test(path);
    if (path === '' || (isWord && joined === undefined && !ABOUT_FILES.test(before))) {
      joined = undefined;
      continue;
    }
    const isFromModule =
      text.startsWith('${__dirname}') ||
      FROM_MODULE.test(`${before}\0${code.slice(end, end + CONTEXT_CHARS)}`);
    const named = {
      parts: [path],
      isFromModule,
      isGuess: isWord && !isFromModule && !FOR_FILES.test(before),
    };
    // A later literal that starts with ../ begins a new path, because `['../a', '../b']` is a list.
    if (joined === undefined || (path.startsWith('../') && joined.parts.some((part) => /\w/.test(part))))
      paths.push((joined = named));
    else {
      if (joined.parts.length < MAX_PARTS) joined.parts.push(path);
      // Unless the path starts at the module's directory, the literal also counts alone, because it may be
      // another argument, or another element of a list.
      if (!joined.isFromModule) paths.push(named);
    }
  }
  return paths;
}

/**
 * Returns the fixed beginning of a literal, such as `./data/` for `${here}/data/${name}.json`. It is empty
 * for an absolute path or a URL's path, unless the literal follows an expression, as in `here + '/data'`.
 * @param before the code before the literal
 */
function fixedPart(text: string, before: string): string {
  const isAppended = text.startsWith('/') && /[\w)]\s*[+,]\s*$/.test(before);
  const path = isAppended ? `.${text}` : text.replace(/^\$?\{[^}]*\}\//, './');
  return path.startsWith('/') || path.includes('\0') ? '' : path.replace(/[^/]*[{*].*$/, '');
}
