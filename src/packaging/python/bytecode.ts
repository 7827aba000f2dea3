/**
 * Python uses a .pyc file only while its header has the time and size of the module (https://peps.python.org/pep-0552/). In an artifact all
 * modules have the time 0, so each cold start would compile every imported module again.
 */
import type { FileVersion } from '../files/file-facts.ts';

const BYTECODE = /\/__pycache__\/([^/]+?)\.[^./]+(?:\.opt-\d)?\.pyc$/;
/** The header has four words of 32 bits: magic number, flags, time, size. */
const [FLAGS_AT, TIME_AT, SIZE_AT, HEADER_BYTES] = [4, 8, 12, 16];

/** @returns undefined if the path is not that of bytecode */
export function moduleOfBytecode(path: string): string | undefined {
  return BYTECODE.test(path) ? path.replace(BYTECODE, '/$1.py') : undefined;
}

/** Sets the time in the header to 0 if the bytecode is valid here. Stale bytecode stays stale. */
export function redateBytecode(head: Buffer, { mtimeMs, size }: FileVersion): void {
  if (head.length < HEADER_BYTES || head.readUInt32LE(FLAGS_AT) !== 0) return;
  if (head.readUInt32LE(TIME_AT) === Math.floor(mtimeMs / 1_000) && head.readUInt32LE(SIZE_AT) === size)
    head.writeUInt32LE(0, TIME_AT);
}
