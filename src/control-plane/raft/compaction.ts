/**
 * Takes snapshots of the applied state for the Raft driver, so that the log stays short. They are encoded in
 * slices between other work. A large state takes longer to encode than an election timeout, and all replicas
 * begin at the same index, so they would all be blocked at once.
 */
import { explain, isBatonError } from '../../lib/errors.ts';
import type { MetadataState } from '../../core/metadata/metadata-state.ts';
import type { Membership } from '../../core/raft/membership.ts';
import type { Snapshot } from '../../core/raft/types.ts';
import { membershipCodec } from '../../wire/membership-codec.ts';
import { encodeMetadataSnapshotInParts } from '../../wire/metadata-codec.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import type { Steps, TurnLoop } from '../loop/turn-loop.ts';

/**
 * The number of entries that stay in the log behind a snapshot, so that a follower that is a little behind
 * needs no snapshot.
 */
const KEEP_ENTRIES = 1_000;

export interface CompactionEvents {
  readonly membershipAt: (index: number) => Membership;
  /** Called when the snapshot is durable. The entries below `keepFrom` are dropped. */
  readonly onCompacted: (snapshot: Snapshot, keepFrom: number) => void;
  readonly onFailed: (error: unknown) => void;
}

export class Compaction {
  readonly #config: Pick<ControlPlaneConfig, 'snapshotEvery'>;
  readonly #ports: Pick<ControlPlanePorts, 'store' | 'logger'>;
  readonly #loop: TurnLoop;
  readonly #events: CompactionEvents;
  /** The index of the last snapshot that was taken or restored. */
  #index = 0;
  #running = false;

  constructor(
    config: Pick<ControlPlaneConfig, 'snapshotEvery'>,
    ports: Pick<ControlPlanePorts, 'store' | 'logger'>,
    loop: TurnLoop,
    events: CompactionEvents,
  ) {
    this.#config = config;
    this.#ports = ports;
    this.#loop = loop;
    this.#events = events;
  }

  /** Call this when the state was replaced by a snapshot at `index`. */
  restored(index: number): void {
    this.#index = index;
  }

  /**
   * Begins a snapshot if enough entries were applied since the last one.
   * @param term the term of the entry that was applied last
   */
  consider(state: MetadataState, term: number): void {
    const index = state.appliedIndex;
    // The larger the state, the more commands there are between two snapshots, so that the cost per command
    // stays the same.
    const every = Math.max(this.#config.snapshotEvery, state.entries);
    if (this.#running || index - this.#index < every) return;
    this.#running = true;
    this.#index = index;
    const parts = encodeMetadataSnapshotInParts(state.snapshot());
    const membership = this.#events.membershipAt(index);
    const encoded = membership.index > 0 ? [membershipCodec.encode(membership)] : [];
    this.#loop.inSteps(this.#encode({ index, term }, encoded, parts));
  }

  *#encode(at: Omit<Snapshot, 'data'>, encoded: Uint8Array[], parts: Iterable<Uint8Array>): Steps {
    for (const part of parts) {
      encoded.push(part);
      yield;
    }
    this.#store({ ...at, data: Buffer.concat(encoded) });
  }

  #store(snapshot: Snapshot): void {
    const keepFrom = Math.max(1, snapshot.index - KEEP_ENTRIES);
    this.#ports.store.compact(snapshot, keepFrom).then(
      () => {
        this.#running = false;
        this.#events.onCompacted(snapshot, keepFrom);
        return undefined;
      },
      (error: unknown) => {
        if (!isBatonError(error, 'no-capacity')) return this.#events.onFailed(error);
        // The next snapshot is tried after the usual number of commands.
        this.#running = false;
        this.#ports.logger.error(
          { error: explain(error) },
          'cannot compact the Raft log: free some space on this disk',
        );
      },
    );
  }
}
