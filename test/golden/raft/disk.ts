/** One replica's disk. A write is durable only after a sync, and a crash before that loses it. */
import { assert } from '../../../src/lib/assert.ts';
import type { LogEntry, Persist, PersistentState, RaftBoot, Snapshot } from '../../../src/core/raft/types.ts';

export interface Stored {
  readonly hardState: PersistentState;
  readonly snapshot: Snapshot | undefined;
  readonly entries: readonly LogEntry[];
  readonly voter: boolean;
  readonly votesAboveTerm: number;
  readonly epoch: number;
}

export const BLANK: Stored = {
  hardState: { term: 0, vote: '', commit: 0 },
  snapshot: undefined,
  entries: [],
  voter: true,
  votesAboveTerm: 0,
  epoch: 1,
};

export class Disk {
  synced: Stored = BLANK;
  #written: Persist[] = [];

  write(batch: Persist): void {
    this.#written.push(batch);
  }

  /** Makes the oldest batch durable, and returns its ticket. It returns undefined if no batch waits. */
  sync(): number | undefined {
    const batch = this.#written.shift();
    if (batch === undefined) return undefined;
    this.synced = after(this.synced, batch);
    return batch.ticket;
  }

  crash(): void {
    this.#written = [];
  }

  /** Replaces the entries up to the snapshot with it. This is durable at once. */
  compact(snapshot: Snapshot): void {
    assert(this.#written.length === 0, 'sync before compacting');
    const entries = this.synced.entries.filter(({ index }) => index > snapshot.index);
    this.synced = { ...this.synced, snapshot, entries };
  }

  /** The contents once all pending writes are durable. */
  get written(): Stored {
    return this.#written.reduce(after, this.synced);
  }

  boot(): RaftBoot {
    return this.synced;
  }
}

/**
 * Applies a write as `LogStore` does: entries replace the log from their first index on, and a snapshot
 * replaces all of it.
 */
function after(stored: Stored, { hardState, entries, snapshot, identity }: Persist): Stored {
  const first = entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const kept = snapshot === undefined ? stored.entries.filter(({ index }) => index < first) : [];
  return {
    ...stored,
    ...identity,
    hardState: hardState ?? stored.hardState,
    snapshot: snapshot ?? stored.snapshot,
    entries: [...kept, ...entries],
  };
}

/** Returns the index and term of the last stored entry, or else of the snapshot. */
export function lastOf({ entries, snapshot }: Stored): { readonly index: number; readonly term: number } {
  return entries.at(-1) ?? snapshot ?? { index: 0, term: 0 };
}

/** Returns undefined if the log has no such entry. */
export function termAt({ entries }: Stored, index: number): number | undefined {
  return entries.find((entry) => entry.index === index)?.term;
}
