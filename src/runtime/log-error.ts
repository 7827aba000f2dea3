/** Writes to the function's own output. */
import { inspect } from 'node:util';
import { process } from './node-globals.ts';

export function logError(error: unknown): void {
  process.stderr.write(`${typeof error === 'string' ? error : inspect(error)}\n`);
}
