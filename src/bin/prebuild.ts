/**
 * The last step of `npm run build`: bundles the command line and each process of a cluster into one file
 * ({@link ./prebuilt.ts}).
 */
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { buildDashboard } from './build-dashboard.ts';
import { LAST_WRITTEN, PYTHON_MODULES, writeBundles } from './build-bundles.ts';
import { COMPILED, modifiedMs, PREBUILT } from './prebuilt.ts';
import { recordCommit } from './record-commit.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

/** Whether the bundles are complete, and newer than the compiler's output and the installed packages. */
function isFresh(): boolean {
  const changed = [
    COMPILED,
    ...PYTHON_MODULES.map((path) => ROOT + path),
    `${ROOT}package.json`,
    `${ROOT}node_modules/.package-lock.json`,
  ].map(modifiedMs);
  return Math.min(...changed) > 0 && modifiedMs(LAST_WRITTEN) > Math.max(...changed);
}

// The commit changes also when no source file does.
recordCommit(ROOT);
buildDashboard(ROOT);
// Functions without jails leave them, with the paths of this machine.
rmSync(`${PREBUILT}__pycache__`, { recursive: true, force: true });
if (!isFresh()) await writeBundles(ROOT);
