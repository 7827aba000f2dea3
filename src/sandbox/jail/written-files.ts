/** Lists the files that a sandbox has written, from the upper directory of its overlay. */
import { lstatSync, opendirSync } from 'node:fs';
import { extname, join } from 'node:path';

/** The directory is in memory, and this bounds the time for which it blocks the worker. */
const MAX_ENTRIES = 500;
const MAX_FILES = 4;
const DISPOSABLE_NAME =
  /cache[^.]*$|\bcache\.|^\.?te?mp$|^\.(?:npm|next|config|gunicorn|\w+_history)$|^node_modules$/i;
const DISPOSABLE_EXTENSIONS = new Set(['.pyc', '.pid', '.lock', '.log', '.tmp']);
/** The runtime and entry scripts write these at each start of an image. */
const OF_SYSTEM = new Set(['dev', 'etc', 'run', 'var/run', 'var/log']);

/** Call it when no process can change the directory. @returns a few paths, without temporary files and caches */
export function writtenFiles(upper: string): readonly string[] {
  const files: string[] = [];
  const directories = [''];
  let left = MAX_ENTRIES;
  try {
    for (const directory of directories)
      for (const name of namesIn(join(upper, directory))) {
        if (left-- === 0 || files.length === MAX_FILES) return files;
        const path = join(directory, name);
        if (DISPOSABLE_NAME.test(name) || OF_SYSTEM.has(path)) continue;
        const stat = lstatSync(join(upper, path));
        if (stat.isDirectory()) directories.push(path);
        // After chmod or chown, the overlay has a file's size but none of its data.
        const hasData = stat.isFile() && (stat.blocks > 0 || stat.size === 0);
        if (hasData && !DISPOSABLE_EXTENSIONS.has(extname(name))) files.push(path);
      }
  } catch {
    // A name is too long or not UTF-8, or the worker is ending.
  }
  return files;
}

function* namesIn(directory: string): Generator<string> {
  const entries = opendirSync(directory);
  try {
    for (let entry = entries.readSync(); entry !== null; entry = entries.readSync()) yield entry.name;
  } finally {
    entries.closeSync();
  }
}
