/** The file or directory that a user named, and the text of modules. */
import { readFileSync, statSync, type Stats } from 'node:fs';
import { resolve } from 'node:path';
import { BatonError } from '../lib/errors.ts';

export interface Source {
  /** Absolute; the last part may be a link. */
  readonly path: string;
  readonly stat: Stats;
}

export function invalidPath(message: string, hint: string): BatonError {
  return new BatonError('invalid-argument', message, { fields: { path: 'path' }, hint });
}

/** @throws BatonError `invalid-argument` if there is neither a file nor a directory */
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

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

/** Without lines that are comments, whose examples would be taken for code. */
export function codeOf(file: string): string {
  return readFileSync(file, 'utf8').replaceAll(/^\s*(?:\*|\/\/|\/\*).*$/gm, '');
}
