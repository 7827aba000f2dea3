/**
 * Keeps the bundled esbuild installable. Its install script replaces `bin/esbuild` with a hard link to this platform's program. npm packs such
 * a link but does not unpack it, and the script then fails in the user's project. So the build puts a script in its place again.
 */
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const LAUNCHER = `#!/usr/bin/env node
const { platform, arch, argv } = process;
const program = require.resolve(\`@esbuild/\${platform}-\${arch}/\${platform === 'win32' ? 'esbuild.exe' : 'bin/esbuild'}\`);
process.exitCode = require('node:child_process').spawnSync(program, argv.slice(2), { stdio: 'inherit' }).status ?? 1;
`;

/** Larger than any script. */
const PROGRAM_BYTES = 1_000_000;

export function restoreEsbuildLauncher(root: string): void {
  const path = join(root, 'node_modules/esbuild/bin/esbuild');
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) < PROGRAM_BYTES) return;
  rmSync(path);
  writeFileSync(path, LAUNCHER, { mode: 0o755 });
}
