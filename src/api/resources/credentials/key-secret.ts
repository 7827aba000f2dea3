/**
 * Creates and validates the secrets and names of the keys with which callers call a function. The secrets are
 * hashed like those of tokens (token-secret.ts). Their prefix lets scanners find a leaked one.
 */
import { randomBytes } from 'node:crypto';
import { isLabel } from '../../../lib/ids.ts';
import { invalidField } from '../invalid.ts';

export const newKeySecret = (): string => `baton_key_${randomBytes(32).toString('hex')}`;
export const isKeySecret = (text: string): boolean => /^baton_key_[0-9a-f]{64}$/.test(text);

/**
 * Validates the name of a key. The error does not repeat the text, which may be a secret.
 * @throws BatonError `invalid-argument`
 */
export function keyName(text: string): string {
  if (isLabel(text)) return text;
  throw isKeySecret(text)
    ? invalidField('name', 'this is a secret', 'give the name of the key')
    : invalidField(
        'name',
        'not a valid key name',
        'use 1 to 63 of a-z, 0-9 and "-", beginning and ending with a letter or digit',
      );
}
