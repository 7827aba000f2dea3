/**
 * Stores the batches of endpoint changes that arrive while a data plane pulls a snapshot, so that
 * endpoint-replica.ts can apply them on top of it. A large table changes while it is pulled, and a data plane
 * that dropped these batches would be behind again after each snapshot.
 *
 * A batch is a numbered broadcast of changes from the leader, and a snapshot is its whole table of endpoints
 * as of one batch.
 */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import type { EndpointBatch, EndpointChange, EndpointSnapshot } from '../model/messages/broadcast.ts';
import type { Endpoint, RevisionOwner } from '../model/sandbox.ts';

/**
 * At most this many changes are stored, which is more than arrive during any pull that succeeds. Beyond it
 * the oldest are dropped, and another snapshot is pulled.
 */
const MOST_CHANGES = 100_000;

/**
 * A snapshot with the later batches applied. An owner is the data plane that dispatches a revision's
 * requests, and undefined means that the revision has lost its owner meanwhile.
 */
export type SnapshotSince = Omit<EndpointSnapshot, 'owners'> & {
  readonly owners: readonly { readonly revision: RevisionId; readonly owner: RevisionOwner | undefined }[];
};

export class LaterBatches {
  /** The batches, by the `seq` of the batch that each follows. */
  readonly #batches = new Map<number, EndpointBatch>();
  #changes = 0;

  /** Stores a batch. Batches may come in any order, and more than once. */
  add(batch: EndpointBatch): void {
    if (this.#batches.has(batch.seq - 1)) return;
    this.#batches.set(batch.seq - 1, batch);
    this.#changes += batch.changes.length;
    for (const [seq, oldest] of this.#batches) {
      if (this.#changes <= MOST_CHANGES) break;
      this.#batches.delete(seq);
      this.#changes -= oldest.changes.length;
    }
  }

  hasBeyond(seq: number): boolean {
    for (const later of this.#batches.values()) if (later.seq > seq) return true;
    return false;
  }

  /**
   * Brings the snapshot up to the last batch that follows it without a gap. The result then adds no endpoint
   * that has been withdrawn since.
   */
  appliedTo(snapshot: EndpointSnapshot): SnapshotSince {
    if (!this.#batches.has(snapshot.seq)) return snapshot;
    const endpoints = new Map(snapshot.endpoints.map((endpoint) => [endpoint.sandbox, endpoint]));
    const withdrawn = new Map(snapshot.withdrawn.map(({ sandbox, revision }) => [sandbox, revision]));
    const owners = new Map<RevisionId, RevisionOwner | undefined>(
      snapshot.owners.map(({ revision, owner }) => [revision, owner]),
    );
    let { seq } = snapshot;
    for (let next = this.#batches.get(seq); next !== undefined; next = this.#batches.get(seq)) {
      for (const change of next.changes) enter(change, endpoints, withdrawn, owners);
      seq = next.seq;
    }
    return {
      ...snapshot,
      seq,
      endpoints: [...endpoints.values()],
      withdrawn: Array.from(withdrawn, ([sandbox, revision]) => ({ sandbox, revision })),
      owners: Array.from(owners, ([revision, owner]) => ({ revision, owner })),
    };
  }
}

function enter(
  change: EndpointChange,
  endpoints: Map<SandboxId, Endpoint>,
  withdrawn: Map<SandboxId, RevisionId>,
  owners: Map<RevisionId, RevisionOwner | undefined>,
): void {
  if (change.kind === 'owner') owners.set(change.revision, change.owner);
  else if (change.kind === 'put') {
    endpoints.set(change.endpoint.sandbox, change.endpoint);
    withdrawn.delete(change.endpoint.sandbox);
  } else {
    endpoints.delete(change.sandbox);
    withdrawn.set(change.sandbox, change.revision);
  }
}
