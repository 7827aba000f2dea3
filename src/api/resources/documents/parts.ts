/**
 * Derives the function keys of an artifact that consists of several archives, its parts. The artifact's own
 * digest is computed from those of the parts. Packaging computes these keys, and the API checks them with the
 * same functions.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../../lib/assert.ts';
import { digest as parseDigest, type Digest } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { invalidField } from '../invalid.ts';

/**
 * Validates a list of digests, and removes duplicates.
 * @throws BatonError `invalid-argument`
 */
export function parseParts(list: unknown, path: string): Digest[] {
  if (!Array.isArray(list) || list.length > limits.artifactParts)
    throw invalidField(
      path,
      `not a list of at most ${limits.artifactParts} digests`,
      'send the parts of one artifact',
    );
  return [...new Set(list.map((part) => parseDigest(String(part), path)))];
}

/**
 * Returns the artifact's digest: the first half of the SHA-512 of the parts' sorted digests, one on each
 * line. It must not be SHA-256, which is the digest of uploads. Someone could then upload that list as a file
 * and get the same digest, and a worker would run its cached copy of the parts for them.
 */
export function digestOfParts(parts: readonly string[]): Digest {
  const lines = parts.toSorted().map((part) => `${part}\n`);
  return parseDigest(createHash('sha512').update(lines.join('')).digest('hex').slice(0, 64));
}

/**
 * Returns the keys of a function document for these archives. A single archive is itself the artifact, and
 * has no `parts`.
 */
export function artifactKeysOf(archives: readonly { readonly digest: string; readonly bytes: number }[]): {
  readonly artifact: Digest;
  readonly artifactBytes: number;
  readonly parts?: readonly Digest[];
} {
  const sizes = new Map(archives.map(({ digest, bytes }) => [parseDigest(digest), bytes]));
  const artifactBytes = [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  const parts = [...sizes.keys()].sort();
  assert(parts[0] !== undefined, 'an artifact has a part');
  if (parts.length === 1) return { artifact: parts[0], artifactBytes };
  return { artifact: digestOfParts(parts), artifactBytes, parts };
}
