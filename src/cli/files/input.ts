/** Reads what a command is given as a file or, for `-`, on standard input. */
import { buffer } from 'node:stream/consumers';
import { decodeText, readBytes } from '../../config/text.ts';

const STANDARD_INPUT = 'standard input';

/** The name of a file in messages. */
export const nameOfInput = (file: string): string => (file === '-' ? STANDARD_INPUT : file);

let standardInput: Promise<Uint8Array> | undefined;

/**
 * Standard input can be read more than once.
 * @throws BatonError `invalid-argument` if the file cannot be read
 */
export async function readInput(file: string): Promise<Uint8Array> {
  if (file !== '-') return readBytes(file);
  // Not readFileSync(0): it fails with EAGAIN if a pipe is non-blocking and its writer is late.
  standardInput ??= buffer(process.stdin);
  return standardInput;
}

/** @throws BatonError `invalid-argument` if it cannot be read, or is in an unknown encoding */
export async function readTextInput(file: string): Promise<string> {
  return decodeText(await readInput(file), nameOfInput(file));
}
