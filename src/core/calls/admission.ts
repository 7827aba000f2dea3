/**
 * Checks the backlog limits without asking the leader: its last counts, plus the calls that were accepted here and that those counts do not
 * include yet. Calls that others accept at the same moment may exceed a limit.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Backlogs } from '../model/call.ts';

export const functionBacklogFull = (name: string, limit: number): string =>
  `the backlog of ${name} is at its limit of ${limit} calls; retry later, or raise async.maxBacklog`;
export const clusterBacklogFull = (limit: number): string =>
  `the backlog of the cluster is at its limit of ${limit} calls; retry later, or raise leader.maxBacklog`;

export interface Admitted {
  readonly uid: FunctionUid;
  /** Its first record; infinite while that is being written. */
  seq: number;
}

export class Admission {
  #backlogs: Backlogs = { seq: 0, total: 0, maxTotal: limits.callBacklog, crowded: [] };
  #crowded = new Map<FunctionUid, number>();
  readonly #uncounted = new Set<Admitted>();
  readonly #uncountedOf = new Map<FunctionUid, number>();

  counted(backlogs: Backlogs): void {
    // A lower number is of a stream that has replaced the one with these calls.
    const seq = backlogs.seq < this.#backlogs.seq ? Number.MAX_SAFE_INTEGER : backlogs.seq;
    this.#backlogs = backlogs;
    this.#crowded = new Map(backlogs.crowded.map(({ uid, open }) => [uid, open]));
    for (const call of this.#uncounted) if (call.seq <= seq) this.release(call);
  }

  /** For counts that are out of date. */
  forget(): void {
    this.counted({ ...this.#backlogs, total: 0, crowded: [] });
  }

  /** @returns the reason, if a backlog is full */
  refusal(uid: FunctionUid, name: string, maxBacklog: number): string | undefined {
    const { total, maxTotal } = this.#backlogs;
    if ((this.#crowded.get(uid) ?? 0) + (this.#uncountedOf.get(uid) ?? 0) >= maxBacklog)
      return functionBacklogFull(name, maxBacklog);
    return total + this.#uncounted.size >= maxTotal ? clusterBacklogFull(maxTotal) : undefined;
  }

  /** Counts a call until {@link release}, or until it is {@link stored} and the leader has counted it. */
  admit(uid: FunctionUid): Admitted {
    const call = { uid, seq: Number.POSITIVE_INFINITY };
    this.#uncounted.add(call);
    this.#uncountedOf.set(uid, (this.#uncountedOf.get(uid) ?? 0) + 1);
    return call;
  }

  stored(call: Admitted, seq: number): void {
    call.seq = seq;
    if (seq <= this.#backlogs.seq) this.release(call);
  }

  release(call: Admitted): void {
    if (!this.#uncounted.delete(call)) return;
    const left = (this.#uncountedOf.get(call.uid) ?? 0) - 1;
    if (left > 0) this.#uncountedOf.set(call.uid, left);
    else this.#uncountedOf.delete(call.uid);
  }
}
