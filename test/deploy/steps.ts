/** What all parts have: the folders that main.ts gives them, a shell, and steps that are printed. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { quoted } from '../../src/sandbox/jail/keeper.ts';

const COMMAND_MS = 3_600_000;
const WAIT_MS = 60_000;
const LOOK_MS = 500;

if (process.argv.length !== 4) throw new Error('start this with npm run test:deploy');
export const FOLDER: string = process.argv[2] ?? '';
export const CACHE: string = process.argv[3] ?? '';
export const CHECKOUT: string = fileURLToPath(new URL('../..', import.meta.url));

/** Runs commands, and stops at the first that fails. @returns their standard output */
export type Shell = (commands: string) => Promise<string>;

export const words = (...argv: readonly string[]): string => argv.map(quoted).join(' ');
export const bash = (commands: string): string[] => ['bash', '--norc', '-eo', 'pipefail', '-c', commands];

/** On this machine, in the checkout. */
export const sh: Shell = (commands) =>
  new Promise((resolve, reject) => {
    const options = { cwd: CHECKOUT, timeout: COMMAND_MS, maxBuffer: 64 * 1_048_576 };
    execFile('env', bash(commands), options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim());
      else
        reject(
          new Error(
            `${commands.slice(-200)}${error.killed === true ? ` did not finish in ${COMMAND_MS / 1_000} s` : ''}\n${stdout.slice(-2_000)}${stderr.slice(-2_000)}`,
          ),
        );
    }).stdin?.end();
  });

export async function step<T>(title: string, work: () => Promise<T>): Promise<T> {
  process.stdout.write(`  ${title} … `);
  const beganMs = performance.now();
  const result = await work();
  process.stdout.write(`${Math.round((performance.now() - beganMs) / 1_000)} s\n`);
  return result;
}

/** Tries until it does not throw. */
export async function eventually<T>(attempt: () => Promise<T>, waitMs: number = WAIT_MS): Promise<T> {
  const deadlineMs = performance.now() + waitMs;
  for (; ; await delay(LOOK_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
    }
  }
}

/**
 * Waits until no other process holds the file.
 * @returns a function that releases it, as the end of this process does
 */
export async function lock(file: string): Promise<() => void> {
  const holder = spawn('flock', [file, 'sh', '-c', 'echo; exec cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data');
  return () => void holder.stdin.end();
}
