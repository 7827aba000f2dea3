/**
 * Creates, recognizes and hashes the secrets of named API tokens. The cluster stores only the hash. A secret
 * has 256 random bits, which cannot be guessed, so a fast hash without salt protects it.
 */
import { createHash, randomBytes } from 'node:crypto';
import { digest, type Digest } from '../../../lib/ids.ts';

export const newSecret = (): string => `baton_${randomBytes(32).toString('hex')}`;
export const isSecret = (text: string): boolean => /^baton_[0-9a-f]{64}$/.test(text);
export const hashOfSecret = (secret: string): Digest =>
  digest(createHash('sha256').update(secret).digest('hex'));
