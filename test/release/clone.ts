/**
 * The release is checked in a fresh clone. So its result depends on no leftover of `dist` or `node_modules`,
 * and on no edit during the run.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';

export interface Clone extends Disposable {
  readonly path: string;
}

/** Clones the checkout's present commit, beside the results. */
export function cloneOf(checkout: string): Clone {
  const parent = join(checkout, '.test-results');
  mkdirSync(parent, { recursive: true });
  const path = mkdtempSync(join(parent, 'clone-'));
  execFileSync('git', ['-c', 'advice.detachedHead=false', 'clone', '--quiet', checkout, path]);
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true, maxRetries: 5 }) };
}
