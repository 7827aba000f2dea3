/** Tests that start real processes run the compiled program, so it must match the sources. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** Each project loads this module anew, and one build serves them all. */
const BUILT = Symbol.for('baton.test.built');

export function setup(): void {
  if (BUILT in globalThis) return;
  const root = fileURLToPath(new URL('../..', import.meta.url));
  execFileSync('npm', ['run', '--silent', 'build'], { cwd: root, stdio: 'inherit' });
  Object.assign(globalThis, { [BUILT]: true });
}
