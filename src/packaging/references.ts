/** Finds the paths and imports in JavaScript and Python code. It reads text, so it finds more than the code uses. */
import { statSync } from 'node:fs';
import { readSourceText } from '../config/text.ts';
import { codeOf } from './source.ts';

/** A larger file is generated, and has its dependencies inside. */
const MAX_SCANNED_BYTES = 2_097_152;
const IMPORT = /(?:\bfrom|\bimport|\b(?:require|import)\()\s*(['"])([^'"\n]{1,200})\1/g;
const RESOLVE = /\b(?:require|import\.meta)\.resolve\(\s*(['"])([^'"\n]{1,200})\1/g;
const PYTHON_IMPORT = /^[ \t]*(?:from[ \t]+(\w+)|import[ \t]+([\w., ]+))/gm;
const LITERAL = /(['"`])([^'"`\n]{0,200})\1/g;
/** Between the parts of one path: arguments of join(), or pathlib's operator. */
const JOINED = /^\s*[,/]\s*$/;
/** Near one of these, a single word may be a file's name. */
const ABOUT_FILES = /static|serve|join|resolve|dir|path|root|view|template|folder|read|open|file|load|cwd/i;
const CONTEXT_CHARS = 80;

export interface References {
  /** Relative paths, each as its parts: `join(here, '..', 'public')` has two. */
  readonly paths: readonly (readonly string[])[];
  /** As written; for Python, the names of top-level modules. */
  readonly imports: readonly string[];
  /** Arguments of `require.resolve`, which a bundler does not follow. */
  readonly resolved: readonly string[];
  /** All string literals. */
  readonly texts: readonly string[];
}

export function isPython(file: string): boolean {
  return file.endsWith('.py');
}

export function isScript(file: string): boolean {
  return /\.[cm]?[jt]sx?$/.test(file) && !/\.d\.[cm]?ts$/.test(file);
}

/** Tests and the configuration of tools do not run in a sandbox. @param path relative to the project */
export function isForDevelopment(path: string): boolean {
  return /(?:^|\/)(?:tests?|__tests__|e2e|coverage)\/|\.(?:test|spec|stories)\.\w+$|(?:^|\/)(?:test_[^/]*\.py|(?:eslint|prettier|vite|vitest|jest|webpack|rollup|tsup|playwright)\.config\.\w+)$/.test(
    path,
  );
}

export function referencesIn(file: string): References {
  const isCode =
    (isScript(file) || isPython(file)) &&
    (statSync(file, { throwIfNoEntry: false })?.size ?? Infinity) <= MAX_SCANNED_BYTES;
  if (!isCode) return { paths: [], imports: [], resolved: [], texts: [] };
  if (isPython(file)) {
    const code = readSourceText(file).replaceAll(/^[ \t]*#.*$/gm, '');
    const names = [...code.matchAll(PYTHON_IMPORT)].flatMap(
      ([, one, several = '']) => one ?? several.split(','),
    );
    const imports = names.flatMap((name) => /\w+/.exec(name)?.[0] ?? []);
    // Flask reads these by default.
    const implied = /\bFlask\(/.test(code) ? [['templates'], ['static']] : [];
    return { paths: [...pathsIn(code), ...implied], imports, resolved: [], texts: [] };
  }
  const code = codeOf(file);
  const all = (pattern: RegExp): readonly string[] =>
    [...code.matchAll(pattern)].map(([, , text = '']) => text);
  const imports = all(IMPORT);
  // Express, and the package "config", read these by default.
  const implied = [
    ...(/\.(?:render|view)\(/.test(code) ? [['views']] : []),
    ...(imports.includes('config') ? [['config']] : []),
  ];
  return {
    paths: [...pathsIn(code.replaceAll(IMPORT, '')), ...implied],
    imports,
    resolved: all(RESOLVE),
    texts: all(LITERAL),
  };
}

function pathsIn(code: string): readonly (readonly string[])[] {
  const paths: string[][] = [];
  let joined: string[] | undefined;
  let end = 0;
  for (const { 0: whole, 2: text = '', index } of code.matchAll(LITERAL)) {
    const before = code.slice(Math.max(0, index - CONTEXT_CHARS), index);
    if (!JOINED.test(code.slice(end, index))) joined = undefined;
    end = index + whole.length;
    const path = fixedPart(text, before);
    if (path === '' || !(/[./]/.test(path) || joined !== undefined || ABOUT_FILES.test(before))) {
      joined = undefined;
      continue;
    }
    // `['../a', '../b']` is a list.
    if (joined === undefined || (path.startsWith('../') && joined.some((part) => /\w/.test(part))))
      paths.push((joined = [path]));
    else {
      joined.push(path);
      // It may be another argument, or another element of a list.
      paths.push([path]);
    }
  }
  return paths;
}

/** `${here}/data/${name}.json` → `./data/`. Empty for an absolute path or a route. */
function fixedPart(text: string, before: string): string {
  const isAppended = text.startsWith('/') && /[\w)]\s*[+,]\s*$/.test(before);
  const path = isAppended ? `.${text}` : text.replace(/^\$?\{[^}]*\}\//, './');
  return path.startsWith('/') || path.includes('\0') ? '' : path.replace(/[^/]*[{*].*$/, '');
}
