/** Moving artifacts between replicas, over HTTP with the replica token. */
import type { Digest } from '../lib/ids.ts';
import type { StoredArtifact } from './artifact-store.ts';

/** What workers have too. */
export interface ArtifactSource {
  /**
   * Streams an artifact from a replica. Rejects with `not-found`, `unauthorized`, `disconnected` or
   * `timeout`.
   * @param isLast no other replica is left to try, so a slow one gets more time
   */
  fetch(fromHttp: string, digest: Digest, isLast?: boolean): AsyncIterable<Uint8Array>;
}

export interface ArtifactPeers extends ArtifactSource {
  /**
   * Asks a replica to hold the artifact, pulling it from `sourceHttp` if it must; resolves when it answered
   * "fsynced".
   * @param timeoutMs bound of the whole call
   */
  askToHold(replicaHttp: string, digest: Digest, sourceHttp: string, timeoutMs: number): Promise<void>;
  /**
   * Asks a replica to keep the parts of one artifact for a deployment.
   * @returns those that it holds durably
   */
  askToReserve(replicaHttp: string, parts: readonly Digest[]): Promise<readonly Digest[]>;
  /** All artifacts that a replica holds. */
  list(replicaHttp: string): Promise<readonly StoredArtifact[]>;
  /**
   * Asks the leader to make a majority hold the artifact; resolves when a majority, the leader included,
   * does.
   */
  askToReplicate(leaderHttp: string, digest: Digest, sourceHttp: string, timeoutMs: number): Promise<void>;
}
