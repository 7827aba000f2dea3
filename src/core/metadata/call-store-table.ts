/**
 * The replicated note of which NATS stream stores the cluster's asynchronous calls (table.ts describes the
 * interface). The calls themselves are not in the Raft log, so a leader needs this note to notice that their
 * stream was lost. The table is empty until the first call.
 */
import { hashLane, hashText, type Lanes } from '../../lib/lanes.ts';
import type { BackupEntry, CallStoreNote, NoteCallStore } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import type { Executed, ReplicatedTable } from './table.ts';

interface Snapshot {
  readonly callStore?: CallStoreNote;
}

export class CallStoreTable implements ReplicatedTable<NoteCallStore, Snapshot> {
  readonly kinds = ['note-call-store'] as const;
  #note: CallStoreNote | undefined;

  get note(): CallStoreNote | undefined {
    return this.#note;
  }

  apply({ note }: NoteCallStore): Executed {
    this.#note = note;
    return { outcome: { kind: 'done' } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint({ note }: NoteCallStore): number {
    return hashLane(note.stream);
  }

  snapshot(): Snapshot {
    return this.#note === undefined ? {} : { callStore: this.#note };
  }

  restore({ callStore }: Snapshot): void {
    this.#note = callStore;
  }

  hash(): Lanes {
    return this.#note === undefined ? [0, 0, 0, 0] : hashText(canonical(this.#note));
  }

  /** A backup has no calls, so a restored cluster expects no stream. */
  backup(): Iterable<BackupEntry> {
    return [];
  }
}
