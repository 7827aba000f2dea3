/**
 * Runs one part of the long tier, and stops every process that it leaves behind. After Ctrl-C, Vitest exits
 * without the tests' hooks, and a cluster's processes have sessions of their own. They are found by a
 * variable that all descendants of the part inherit.
 */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { killWhere, pidsWhere, send } from '../../src/sandbox/process/inspection/proc.ts';

const MARK = 'BATON_TEST_PART';
/** A worker needs this time to remove its jails, and a chaos scenario to remove its faults. */
const STOP = { everyMs: 100, timeoutMs: 30_000 };

/** @param args of npm @returns whether it exited with 0 */
export async function runNpm(
  args: readonly string[],
  interrupted: AbortSignal,
  cwd: string = packageRoot(),
): Promise<boolean> {
  const mark = randomUUID();
  const child = spawn('npm', ['--silent', ...args], {
    cwd,
    env: { ...process.env, [MARK]: mark },
    stdio: ['ignore', 'inherit', 'inherit'],
    detached: true,
  });
  // As with Ctrl-C, the whole process group gets the signal.
  const interrupt = (): void => {
    if (child.pid !== undefined) send(-child.pid, 'SIGINT');
  };
  interrupted.addEventListener('abort', interrupt);
  await once(child, 'exit');
  interrupted.removeEventListener('abort', interrupt);
  await stopLeftovers(mark);
  return child.exitCode === 0;
}

async function stopLeftovers(mark: string): Promise<void> {
  const isOfPart = (variable: (name: string) => string | undefined): boolean => variable(MARK) === mark;
  const left = pidsWhere(isOfPart);
  if (left.length === 0) return;
  process.stderr.write(`stopping the part's remaining processes (${left.length})\n`);
  for (const pid of left) {
    send(pid, 'SIGTERM');
    // A test may have paused it.
    send(pid, 'SIGCONT');
  }
  await holdsWithin(systemClock, () => pidsWhere(isOfPart).length === 0, STOP);
  await killWhere(isOfPart);
}
