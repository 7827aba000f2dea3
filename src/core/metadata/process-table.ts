/**
 * The replicated names of workers and data planes (table.ts describes the interface). Function logs and
 * counts of requests are collected from those processes. With the names, a new leader can report whose data
 * is missing, although it has never had a message from them. known-processes.ts in the leader decides the
 * rows.
 */
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { BackupEntry, KnownProcess, PutProcesses } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import type { Executed, ReplicatedTable } from './table.ts';

interface Snapshot {
  readonly processes?: readonly KnownProcess[];
}

/** Returns a row's key, which includes the role, because a worker and a data plane may have the same id. */
export const processKey = ({ id, isDataPlane }: Pick<KnownProcess, 'id' | 'isDataPlane'>): string =>
  isDataPlane ? `data-plane ${id}` : id;

export class ProcessTable implements ReplicatedTable<PutProcesses, Snapshot> {
  readonly kinds = ['put-processes'] as const;
  /** The rows, in the order of their last change. */
  readonly #rows = new Map<string, KnownProcess>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  list(): readonly KnownProcess[] {
    return [...this.#rows.values()];
  }

  /**
   * Stores the rows. A full table drops the process whose loss was recorded first. If none is lost, it takes
   * no new one.
   */
  apply({ processes }: PutProcesses): Executed {
    for (const row of processes) {
      this.#delete(this.#rows.get(processKey(row)));
      if (this.#rows.size >= limits.knownProcesses) this.#delete(this.#firstLost());
      if (this.#rows.size < limits.knownProcesses) this.#add(row);
    }
    return { outcome: { kind: 'done' } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint({ processes }: PutProcesses): number {
    return hashLane(canonical(processes));
  }

  snapshot(): Snapshot {
    return this.#rows.size === 0 ? {} : { processes: this.list() };
  }

  restore({ processes = [] }: Snapshot): void {
    for (const row of processes) this.#add(row);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  /** A backup has no rows, because it does not contain the processes' logs and counts either. */
  backup(): Iterable<BackupEntry> {
    return [];
  }

  #firstLost(): KnownProcess | undefined {
    for (const row of this.#rows.values()) if (row.lostMs > 0) return row;
    return undefined;
  }

  #add(row: KnownProcess): void {
    this.#rows.set(processKey(row), row);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(row)));
  }

  #delete(row: KnownProcess | undefined): void {
    if (row === undefined) return;
    this.#rows.delete(processKey(row));
    this.#lanes = subtractLanes(this.#lanes, hashText(canonical(row)));
  }
}
