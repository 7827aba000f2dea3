/**
 * The spec index that a data plane reports to the leader: the position in the Raft log up to which it has
 * applied the changes of functions. The leader acknowledges a change once every live data plane has reported
 * it. data-plane/tables/tables.ts calls this class.
 *
 * A revoked key, or a change of a function's settings or tags, may shut callers out. Such a change is
 * reported only after a write of the table file, so that a restart without a leader cannot undo it. If that
 * write fails, the data plane removes the file instead.
 */
import { canonical } from '../model/canonical.ts';
import type { RoutedFunction } from '../model/function.ts';
import type { SpecReplica, SpecUpdate } from './spec-replica.ts';

export class AcknowledgedIndex {
  readonly #specs: Pick<SpecReplica, 'specIndex'>;
  /** The index before the first change that may shut callers out and is not in the file yet. */
  #pinnedAt: number | undefined = undefined;
  /** Counts the changes that may shut callers out, to show whether one arrived during a write of the file. */
  #holds = 0;

  constructor(specs: Pick<SpecReplica, 'specIndex'>) {
    this.#specs = specs;
  }

  get specIndex(): number {
    return Math.min(this.#specs.specIndex, this.#pinnedAt ?? Number.POSITIVE_INFINITY);
  }

  get isPinned(): boolean {
    return this.#pinnedAt !== undefined;
  }

  onUpdate({ changes, revokes }: SpecUpdate, indexBefore: number): void {
    const restricts = changes.some(
      ({ before, after }) => before && after && rulesOf(before) !== rulesOf(after),
    );
    if (revokes !== true && !restricts) return;
    this.#pinnedAt ??= indexBefore;
    this.#holds++;
  }

  /**
   * Call this when a write of the table file begins. The reported index then rises at the write's end:
   * without limit, or only to the written index if another such change has arrived meanwhile.
   * @returns the function to call when the write has ended
   */
  onWrite(): () => void {
    const holds = this.#holds;
    const { specIndex } = this.#specs;
    return () => {
      this.#pinnedAt = this.#holds === holds ? undefined : specIndex;
    };
  }
}

/** Returns a text by which a function's settings and tags can be compared. */
function rulesOf({ settings = {}, tags }: RoutedFunction): string {
  return canonical([settings, tags]);
}
