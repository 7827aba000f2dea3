/**
 * Parses the request id of a mutation, an API call that changes the cluster. A retry with the same id takes
 * effect only once. The id's text is `<base>-<nonce>`: a recent commit index of Raft's log, and a random text
 * that the client chooses.
 */
import type { RequestId } from '../../core/model/metadata.ts';
import { ROOT, type ApiToken } from '../../core/model/cluster/token.ts';
import { invalidField } from './invalid.ts';

/**
 * Returns the id, or undefined if it is malformed. Unless the caller has the configured token (`ROOT`), a
 * part of its token's hash is appended to the nonce. So one token can neither use up another's id nor get the
 * reply to it.
 */
export function findRequestId(text: string, by: ApiToken): RequestId | undefined {
  const match = /^(\d{1,15})-([A-Za-z0-9_-]{1,64})$/.exec(text);
  const owner = by === ROOT ? '' : `.${by.hash.slice(0, 32)}`;
  return match === null ? undefined : { base: Number(match[1]), nonce: `${match[2] ?? ''}${owner}` };
}

/** @throws BatonError `invalid-argument` */
export function parseRequestId(text: string, by: ApiToken): RequestId {
  const id = findRequestId(text, by);
  if (id !== undefined) return id;
  throw invalidField(
    'requestId',
    `${JSON.stringify(text.slice(0, 80))} is not a request id`,
    'send "<commit index>-<nonce>", with a commit index read from GetReplica',
  );
}
