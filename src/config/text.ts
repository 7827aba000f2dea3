/** Reads text files in the encodings that editors save. Text in another encoding is refused, because a guess could change it unnoticed. */
import { readFileSync } from 'node:fs';
import { BatonError } from '../lib/errors.ts';

const BYTE_ORDER_MARKS: readonly (readonly [encoding: string, mark: readonly number[]])[] = [
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
];

/** First characters of formats that have text in them, but are no text files. */
const FORMATS: Readonly<Record<string, string>> = {
  '{\\rtf': 'a rich text document',
  'PK\u0003\u0004': 'an archive, or a Word or Excel document',
};

/** @throws BatonError `invalid-argument` if the file cannot be read */
export function readBytes(file: string): Uint8Array {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new BatonError('invalid-argument', `cannot read ${file}`, { fields: { path: file }, cause });
  }
}

/** @throws BatonError `invalid-argument` if the file cannot be read, or is in another encoding */
export function readTextFile(file: string): string {
  return decodeText(readBytes(file), file);
}

/** For source code, which may be in another encoding: characters that are not valid are replaced. */
export function readSourceText(file: string): string {
  return decodeLeniently(readBytes(file));
}

/** The same for bytes, which may be a part of a file. */
export function decodeLeniently(bytes: Uint8Array): string {
  return lenientText(bytes, encodingOf(bytes));
}

function lenientText(bytes: Uint8Array, encoding: string): string {
  return new TextDecoder(encoding)
    .decode(bytes)
    .replaceAll(/\r\n?/g, '\n')
    .replaceAll(/^\ufeff/gm, '');
}

/**
 * Decodes UTF-8 and UTF-16, with and without a byte order mark, also where files were joined. The result has line feeds at the ends of lines.
 * @param source names the text in errors
 * @throws BatonError `invalid-argument` that names the line
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  const encoding = encodingOf(bytes);
  const lenient = lenientText(bytes, encoding);
  const format = Object.keys(FORMATS).find((beginning) => lenient.startsWith(beginning));
  if (format !== undefined)
    throw new BatonError('invalid-argument', `${source}: ${FORMATS[format]}`, {
      fields: { path: source },
      hint: 'save it as plain text',
    });
  // Zero characters: a binary file, or UTF-32.
  const wrong = /\0/.exec(lenient) ?? (isValid(bytes, encoding) ? null : /\ufffd/.exec(lenient));
  if (wrong === null) return lenient;
  const line = lenient.slice(0, wrong.index).split('\n').length;
  throw new BatonError('invalid-argument', `${source}, line ${line}: not valid ${encoding.toUpperCase()}`, {
    fields: { path: source },
    hint: 'save the file as UTF-8',
  });
}

/** Without a byte order mark, UTF-16 shows in the zero byte of its first character, as in the YAML specification (5.2). */
function encodingOf(bytes: Uint8Array): string {
  const marked = BYTE_ORDER_MARKS.find(([, mark]) => mark.every((byte, i) => bytes[i] === byte));
  if (marked !== undefined) return marked[0];
  const [first = 1, second = 1] = bytes;
  if (first === 0 && second !== 0) return 'utf-16be';
  return first !== 0 && second === 0 ? 'utf-16le' : 'utf-8';
}

function isValid(bytes: Uint8Array, encoding: string): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}
