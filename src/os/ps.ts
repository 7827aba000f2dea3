/**
 * Runs ps(1), for systems without /proc. Use only the options that macOS and Linux share, so that tests can
 * run on either.
 */
import { execFile, execFileSync } from 'node:child_process';

/** Times are printed in the caller's zone and language, which differ between a terminal and an editor. */
const NEUTRAL = { TZ: 'UTC', LC_ALL: 'C' };
const MAX_OUTPUT_BYTES = 67_108_864;

function psOptions(): {
  env: NodeJS.ProcessEnv;
  maxBuffer: number;
  encoding: 'utf8';
} {
  const PATH = `${process.env['PATH'] || '/usr/bin'}:/bin`;
  return { env: { ...process.env, ...NEUTRAL, PATH }, maxBuffer: MAX_OUTPUT_BYTES, encoding: 'utf8' };
}

/** @returns its output; empty if no process matches */
export function psSync(args: readonly string[]): string {
  try {
    return execFileSync('ps', args, { stdio: ['ignore', 'pipe', 'ignore'], ...psOptions() }).trim();
  } catch {
    return '';
  }
}

/** As {@link psSync}. */
export function ps(args: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile('ps', args, psOptions(), (error, output) => resolve(error ? '' : output.trim()));
  });
}
