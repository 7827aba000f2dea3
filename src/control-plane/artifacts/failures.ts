/**
 * Creates the errors for an artifact that too few replicas store, for artifacts.ts and parts.ts. They
 * distinguish an artifact that was never uploaded (`not-found`) from replicas that do not respond or cannot
 * store it (`no-quorum`).
 */
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { Digest, ReplicaId } from '../../lib/ids.ts';

export interface Failure {
  readonly member: { readonly id: ReplicaId };
  readonly error: unknown;
}

/** Returns the error for an artifact that this replica lacks, and that none of the others has provided. */
export function notStored(digest: Digest, failed: readonly Failure[], members: number): BatonError {
  const unclear = failed.filter(({ error }) => !isBatonError(error, 'not-found'));
  // Unless a majority is known to lack the artifact, the members that did not respond may have it.
  if (2 * (members - unclear.length) <= members) return tooFew(unclear);
  return unknownArtifact(digest);
}

export function unknownArtifact(digest: Digest): BatonError {
  return new BatonError('not-found', `artifact ${digest} is not stored`, {
    fields: { path: 'artifact' },
    hint: 'upload it first, with the same token; unused artifacts are deleted after an hour',
  });
}

/**
 * Returns the error for copies that have failed. `ownFault` is a hint for the case that this replica is the
 * likely cause.
 */
export function tooFew(failed: readonly Failure[], ownFault?: string): BatonError {
  const isSilent = ({ error }: Failure): boolean =>
    isBatonError(error, 'disconnected') || isBatonError(error, 'timeout');
  const missing = failed.filter(isSilent).map(({ member }) => member.id);
  const refused = failed.filter((failure) => !isSilent(failure));
  const why = refused.map(({ member, error }) => `${member.id} returned "${explain(error)}"`);
  if (missing.length > 0) why.push(`no response from ${missing.join(', ')}`);
  return new BatonError(
    'no-quorum',
    `the artifact was not stored on a majority of replicas: ${why.join('; ')}`,
    {
      fields: { missing },
      hint:
        refused.length === 0
          ? (ownFault ?? 'start the missing replicas (see baton status) and deploy again')
          : "fix these errors (see the replicas' logs) and deploy again",
      cause: failed[0]?.error,
    },
  );
}
