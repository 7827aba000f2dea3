/**
 * The promises of the Raft driver's callers. A proposal waits until the entry at its index is applied, and a
 * read until a majority has confirmed the leader. Both are rejected if leadership is lost first.
 */
import type { MetadataOutcome } from '../../core/model/metadata.ts';
import type { LogEntry } from '../../core/raft/types.ts';
import { BatonError } from '../../lib/errors.ts';
import { overtaken } from './proposal-errors.ts';

interface Proposal {
  /** The name of the API token with which the client asked for the change. */
  readonly token: string;
  readonly term: number;
  readonly resolve: (outcome: MetadataOutcome) => void;
  readonly reject: (error: Error) => void;
}

interface Read {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class RaftWaiters {
  readonly #proposals = new Map<number, Proposal>();
  readonly #reads = new Map<number, Read>();
  #nextRead = 0;

  proposed(index: number, proposal: Proposal): void {
    this.#proposals.set(index, proposal);
  }

  /**
   * Settles the proposal at the entry's index, which fails if the entry is of another term.
   * @returns the name of the API token with which a client asked for the entry, if this replica proposed it
   */
  applied(entry: LogEntry, outcome: MetadataOutcome | undefined): string | undefined {
    const proposal = this.#proposals.get(entry.index);
    if (proposal === undefined) return undefined;
    this.#proposals.delete(entry.index);
    if (proposal.term === entry.term && outcome !== undefined) proposal.resolve(outcome);
    else proposal.reject(overtaken());
    return proposal.term === entry.term ? proposal.token : undefined;
  }

  failProposals(): void {
    for (const [index, proposal] of this.#proposals) {
      this.#proposals.delete(index);
      proposal.reject(overtaken());
    }
  }

  /**
   * Begins a read.
   * @param ask passes the read's number to the core, and returns false if that refuses it
   */
  read(read: Read, ask: (ctx: number) => boolean): void {
    const ctx = ++this.#nextRead;
    if (ask(ctx)) this.#reads.set(ctx, read);
    else read.reject(new BatonError('not-leader', 'this replica is not the leader'));
  }

  finishRead(ctx: number, isConfirmed: boolean): void {
    const read = this.#reads.get(ctx);
    this.#reads.delete(ctx);
    if (isConfirmed) read?.resolve();
    else read?.reject(new BatonError('not-leader', 'this replica lost leadership'));
  }

  stop(): void {
    this.failProposals();
    for (const read of this.#reads.values())
      read.reject(new BatonError('not-leader', 'this replica is stopping'));
  }
}
