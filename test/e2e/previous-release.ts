/** A built checkout of the release that upgrades start from. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { packageRoot } from '../../cluster/package-root.ts';
import { thisMachine } from '../../cluster/provision/host.ts';

const COMMIT = '8021aab';

/** The release's `baton` program: in the checkout that BATON_PREVIOUS names, or built from this repository's history and cached. */
export function previousProgram(): string {
  const checkout = process.env['BATON_PREVIOUS'] || cachedBuild();
  const program = resolve(checkout, 'dist', 'src', 'bin', 'baton.js');
  if (!existsSync(program)) throw new Error(`${program} does not exist; run npm ci in ${checkout}`);
  return program;
}

function cachedBuild(): string {
  const checkout = join(dirname(thisMachine(new AbortController().signal).cacheDir), 'releases', COMMIT);
  if (existsSync(checkout)) return checkout;
  mkdirSync(dirname(checkout), { recursive: true });
  // Renamed when it is complete, so that an interrupted build is never used.
  const partial = mkdtempSync(`${checkout}-`);
  try {
    execFileSync('tar', ['-x', '-C', partial], { input: archive() });
    execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: partial });
    execFileSync('npm', ['run', 'build'], { cwd: partial });
    renameSync(partial, checkout);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return checkout;
}

function archive(): Buffer {
  try {
    return execFileSync('git', ['archive', COMMIT], { cwd: packageRoot(), maxBuffer: Infinity });
  } catch (cause) {
    throw new Error(
      `cannot read commit ${COMMIT}; run git fetch --unshallow, or set BATON_PREVIOUS to a built checkout of it`,
      { cause },
    );
  }
}
