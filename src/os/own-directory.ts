/**
 * Directories in places such as /tmp, where the system removes unused ones, and any user can then take their
 * name.
 */
import { lstatSync, mkdirSync } from 'node:fs';
import { BatonError } from '../lib/errors.ts';

/** Call it before each use. @throws BatonError `io` if another user has taken the name */
export function ensureOwnDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const found = lstatSync(path);
  if (!found.isDirectory() || found.uid !== process.getuid?.())
    throw new BatonError('io', `${path} is a link, or belongs to another user`, { hint: 'remove it' });
}
