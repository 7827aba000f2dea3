/**
 * Creates and parses the two credentials of hosts. A join token admits a new host, and contains the
 * fingerprint of the cluster's authority, so that the host can verify the cluster. A host secret
 * authenticates a host that has joined. Both are random, and the cluster stores only their hashes.
 */
import { randomBytes } from 'node:crypto';
import { joinTokenId } from '../../../core/hosts/admission.ts';
import { BatonError } from '../../../lib/errors.ts';
import { invalidField } from '../invalid.ts';
import { hashOfSecret } from './token-secret.ts';

const JOIN_TOKEN = /^baton_join_([0-9a-f]{64})_[0-9a-f]{32}$/;

/**
 * Creates a join token.
 * @param fingerprint the fingerprint of the cluster's certificate authority, as `sha256:HEX`
 */
export function newJoinToken(fingerprint: string): string {
  return `baton_join_${fingerprint.replace('sha256:', '')}_${randomBytes(16).toString('hex')}`;
}

/**
 * Returns the fingerprint of the authority that the token pins.
 * @throws BatonError `unauthorized`
 */
export function parseJoinToken(token: string): { readonly fingerprint: string } {
  const hex = JOIN_TOKEN.exec(token)?.[1];
  if (hex !== undefined) return { fingerprint: `sha256:${hex}` };
  throw new BatonError('unauthorized', 'the token is not a join token, or is incomplete', {
    fields: { reason: 'malformed' },
    hint: 'run baton host token on a replica host, and copy the whole command',
  });
}

/**
 * Returns the id of a join token, given that id or the token itself.
 * @throws BatonError `invalid-argument`, which does not quote the text
 */
export function parseJoinTokenId(text: string): string {
  if (JOIN_TOKEN.test(text)) return joinTokenId(hashOfSecret(text));
  if (/^[0-9a-f]{12}$/.test(text)) return text;
  throw invalidField('id', 'neither a join token nor its id', 'copy an id from baton host token list');
}

export const newHostSecret = (): string => `baton_host_${randomBytes(32).toString('hex')}`;

/**
 * Returns the hash under which the cluster stores a host secret.
 * @throws BatonError `unauthorized` if the secret is malformed
 */
export function hashOfHostSecret(secret: string): string {
  if (/^baton_host_[0-9a-f]{64}$/.test(secret)) return hashOfSecret(secret);
  throw new BatonError('unauthorized', 'the host secret is missing or malformed', {
    fields: { reason: 'malformed' },
    hint: 'send "baton_host_" and 32 random bytes in hexadecimal',
  });
}
