/** Runs the command of one part, for test:long and release:check. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Outcome } from '../setup/part-results.ts';
import { runNpm } from './part-process.ts';

/** The arguments of `vitest run`, or those of `npm run`. */
export type Command =
  { readonly vitest: readonly string[] } | { readonly script: readonly string[]; readonly takesSeed?: true };

interface VitestReport {
  readonly numTotalTests: number;
  readonly numPassedTests: number;
}

export async function runCommand(
  command: Command,
  interrupted: AbortSignal,
  checkout?: string,
): Promise<Outcome> {
  if ('vitest' in command) return runVitest(command.vitest, interrupted, checkout);
  return { state: (await runNpm(['run', ...command.script], interrupted, checkout)) ? 'passed' : 'FAILED' };
}

/** Vitest also succeeds if it skips every test, as it does on a machine that lacks their programs. */
async function runVitest(
  args: readonly string[],
  interrupted: AbortSignal,
  checkout?: string,
): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), 'baton-long-'));
  const report = join(folder, 'report.json');
  try {
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
    const vitest = ['exec', '--', 'vitest', 'run', ...reporters, ...args];
    if (!(await runNpm(vitest, interrupted, checkout))) return { state: 'FAILED' };
    const { numTotalTests, numPassedTests } = JSON.parse(readFileSync(report, 'utf8')) as VitestReport;
    return { state: numPassedTests > 0 ? 'passed' : 'skipped', skippedTests: numTotalTests - numPassedTests };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
