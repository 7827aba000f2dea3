/**
 * Locates the file or directory that a user has named, creates the error about it, and reads source files.
 */
import { closeSync, openSync, readSync, type Stats } from 'node:fs';
import { resolve } from 'node:path';
import { decodeLeniently, readSourceText } from '../config/text.ts';
import { BatonError } from '../lib/errors.ts';
import { statOf } from './paths.ts';

export interface Source {
  /** The absolute path, whose last part may be a link. */
  readonly path: string;
  readonly stat: Stats;
}

/** Creates the error for a path that cannot be deployed. */
export function invalidPath(message: string, hint: string): BatonError {
  return new BatonError('invalid-argument', message, { fields: { path: 'path' }, hint });
}

/**
 * Locates the path that a user has named.
 * @param shown that path as the user wrote it, which messages show
 * @throws BatonError `invalid-argument` if there is neither a file nor a directory
 */
export function locate(shown: string): Source {
  const path = resolve(shown);
  const stat = statOf(path);
  if (stat === undefined)
    throw invalidPath(
      `${shown}: no such file or directory`,
      shown.includes('\\') ? 'write / in place of \\' : 'give a module, a program or a directory',
    );
  if (!stat.isFile() && !stat.isDirectory())
    throw invalidPath(`${shown}: neither a file nor a directory`, 'give a module, a program or a directory');
  return { path, stat };
}

/**
 * Returns a module's text without the lines that begin like JavaScript's comments, whose examples would be
 * taken for code. It is empty for a file in one of Yarn's zip archives.
 */
export function codeOf(file: string): string {
  if (statOf(file) === undefined) return '';
  return readSourceText(file).replaceAll(/^[ \t]*(?:\*|\/\/|\/\*).*$/gm, '');
}

/** Returns the beginning of a file that may be text, in any of the encodings that editors save. */
export function headTextOf(file: string, bytes: number): string {
  return decodeLeniently(Buffer.from(headOf(file, bytes), 'latin1'));
}

/** Returns a file's text, which is empty if the file is missing or a directory. */
export function textIfFile(file: string): string {
  return statOf(file)?.isFile() === true ? readSourceText(file) : '';
}

/** Returns a file's lines, without empty ones and the comments after #. A missing file has none. */
export function linesOf(file: string): readonly string[] {
  return textIfFile(file)
    .split('\n')
    .flatMap((line) => line.replace(/(?:^|\s)#.*/s, '').trim() || []);
}

/** Returns the first bytes of a file, as one character each. */
export function headOf(file: string, bytes = 256): string {
  const buffer = Buffer.alloc(bytes);
  const handle = openSync(file, 'r');
  try {
    return buffer.toString('latin1', 0, readSync(handle, buffer));
  } finally {
    closeSync(handle);
  }
}

export function isPython(file: string): boolean {
  return file.endsWith('.py');
}

export function isScript(file: string): boolean {
  return /\.[cm]?[jt]sx?$/.test(file) && !/\.d\.[cm]?ts$/.test(file);
}
