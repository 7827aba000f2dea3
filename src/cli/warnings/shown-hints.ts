/** Records beside the user's contexts which hints were printed for a function. */
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { userContextsFile } from '../../config/contexts.ts';

/**
 * @param key identifies the function and its cluster
 * @returns the topics; undefined: it was never deployed from here
 */
export function shownHints(key: string): readonly string[] | undefined {
  try {
    return readFileSync(fileOf(key), 'utf8').split('\n').filter(Boolean);
  } catch {
    return undefined;
  }
}

export function recordHints(key: string, topics: readonly string[]): void {
  try {
    mkdirSync(dirname(fileOf(key)), { recursive: true, mode: 0o700 });
    writeFileSync(fileOf(key), topics.join('\n'));
  } catch {
    // With a read-only home, only a function's first deployment prints hints.
  }
}

function fileOf(key: string): string {
  return join(dirname(userContextsFile()), 'hints', createHash('sha256').update(key).digest('hex'));
}
