/** The names of the workers that may hold logs, so that a leader can name one that it has never heard. Sandboxes are not in it. */
import type { WorkerId } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { BackupEntry, KnownWorker, PutWorkers } from '../model/metadata.ts';
import { canonical } from './canonical.ts';
import type { Executed, ReplicatedTable } from './table.ts';

interface Snapshot {
  readonly workers?: readonly KnownWorker[];
}

export class WorkerTable implements ReplicatedTable<PutWorkers, Snapshot> {
  readonly kinds = ['put-workers'] as const;
  /** In the order of their last change. */
  readonly #rows = new Map<WorkerId, KnownWorker>();
  #lanes: Lanes = [0, 0, 0, 0];

  list(): readonly KnownWorker[] {
    return [...this.#rows.values()];
  }

  /** A full table drops the worker that was lost first. If none is lost, it takes no new one. */
  apply({ workers }: PutWorkers): Executed {
    for (const worker of workers) {
      this.#delete(this.#rows.get(worker.id));
      if (this.#rows.size >= limits.knownWorkers) this.#delete(this.#firstLost());
      if (this.#rows.size < limits.knownWorkers) this.#add(worker);
    }
    return { outcome: { kind: 'done' } };
  }

  fingerprint({ workers }: PutWorkers): number {
    return hashLane(canonical(workers));
  }

  snapshot(): Snapshot {
    return this.#rows.size === 0 ? {} : { workers: this.list() };
  }

  restore({ workers = [] }: Snapshot): void {
    for (const worker of workers) this.#add(worker);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  /** A backup holds no logs. */
  backup(): Iterable<BackupEntry> {
    return [];
  }

  #firstLost(): KnownWorker | undefined {
    for (const worker of this.#rows.values()) if (worker.lostMs > 0) return worker;
    return undefined;
  }

  #add(worker: KnownWorker): void {
    this.#rows.set(worker.id, worker);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(worker)));
  }

  #delete(worker: KnownWorker | undefined): void {
    if (worker === undefined) return;
    this.#rows.delete(worker.id);
    this.#lanes = subtractLanes(this.#lanes, hashText(canonical(worker)));
  }
}
