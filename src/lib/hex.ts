/**
 * Bytes ↔ lower-case hexadecimal, without any runtime's help. Each message about a sandbox has a digest, so
 * neither direction makes a string per digit.
 */
const PAIRS: readonly string[] = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

export function toHex(bytes: Uint8Array): string {
  let text = '';
  for (const byte of bytes) text += PAIRS[byte] ?? '';
  return text;
}

/** The caller has checked the alphabet and that the length is even. */
export function fromHex(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length >> 1);
  for (let i = 0; i < bytes.length; i++)
    bytes[i] = (valueOf(text.charCodeAt(2 * i)) << 4) | valueOf(text.charCodeAt(2 * i + 1));
  return bytes;
}

const NINE = 0x39;

function valueOf(digit: number): number {
  return digit <= NINE ? digit - 0x30 : digit - 0x57;
}
