/** Reads text files: UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes. */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { BatonError } from '../lib/errors.ts';

/** @throws BatonError `invalid-argument` if the file cannot be read */
export function readBytes(file: string): Uint8Array {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new BatonError('invalid-argument', `cannot read ${file}`, { fields: { path: file }, cause });
  }
}

/** For settings. @throws BatonError `invalid-argument` if the file cannot be read, or is not text */
export function readTextFile(file: string): string {
  return decodeText(readBytes(file), file);
}

/** For files that are only scanned, such as source code. Undecodable bytes become U+FFFD. */
export function readSourceText(file: string): string {
  return decodeLeniently(readBytes(file));
}

/** The same for bytes, which may be a part of a file. */
export function decodeLeniently(bytes: Uint8Array): string {
  return plainLines(legacyHookDecode(bytes));
}

/** As {@link decodeExactly}, with a line feed for every line end. */
export function decodeText(bytes: Uint8Array, source: string): string {
  return plainLines(decodeExactly(bytes, source, 'save it as plain text in UTF-8'));
}

/**
 * Decodes settings or a secret, and keeps the line ends.
 * @param source names the text in errors
 * @throws BatonError `invalid-argument` that names the first line with undecodable bytes or NUL
 */
export function decodeExactly(bytes: Uint8Array, source: string, hint: string): string {
  const text = legacyHookDecode(bytes);
  // UTF-16 without a mark can be valid UTF-8, but has NULs. In valid UTF-8, U+FFFD is the author's own.
  const at = text.search(isUtf8(bytes) ? /\0/ : /[\0\ufffd]/);
  if (at === -1) return text;
  const line = plainLines(text.slice(0, at)).split('\n').length;
  throw new BatonError('invalid-argument', `${source}, line ${line}: not UTF-8 text`, {
    fields: { path: source },
    hint,
  });
}

/** Where files were joined, a further byte order mark begins a line. It would change a key or a pattern. */
function plainLines(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n').replaceAll('\n\ufeff', '\n');
}
