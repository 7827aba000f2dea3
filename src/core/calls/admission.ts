/**
 * Decides whether a data plane accepts an asynchronous call (submissions.ts calls it). It checks the
 * function's share of the queue (shares.ts) without asking the leader. It uses the leader's last counts, plus
 * the calls that were accepted here and that those counts do not include yet. So calls that other data planes
 * accept at the same moment may exceed a limit.
 *
 * The queue is a NATS stream with a numbered record for each state of a call. A backlog is the open calls,
 * those that have not ended, of a function or of the cluster.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Backlogs } from '../model/call.ts';
import { reaches } from '../model/cluster/token.ts';
import { NO_USE, openLimit, plus, refusalOf, type Use } from './shares.ts';
import { Uncounted, type Admitted } from './uncounted.ts';

/**
 * Without a leader no counts arrive, and each data plane would fill a function's whole share by itself. So a
 * data plane assumes that up to this many others have accepted as many calls as it has. A higher number would
 * refuse a burst that arrives at one data plane of a large cluster.
 */
const OTHERS_ASSUMED = 3;

/** The function for which a call is submitted. */
export interface Applicant {
  readonly uid: FunctionUid;
  readonly name: string;
  readonly maxBacklog: number | undefined;
}

export class Admission {
  #backlogs: Backlogs = {
    seq: 0,
    total: 0,
    maxTotal: limits.clusterBacklog,
    bytes: 0,
    dataPlanes: 1,
    crowded: [],
  };
  /** The use of the functions that the leader lists: those with many calls, or near their limit. */
  #crowded = new Map<FunctionUid, Use>();
  readonly #uncounted = new Uncounted();

  /** Call this with new counts from the leader. They include the records up to the number `backlogs.seq`. */
  counted(backlogs: Backlogs): void {
    // If the number has fallen, the stream has been replaced by a new one. The leader will never count the
    // calls that were stored in the old stream, so this data plane stops counting them too.
    const seq = backlogs.seq < this.#backlogs.seq ? Number.MAX_SAFE_INTEGER : backlogs.seq;
    this.#backlogs = backlogs;
    this.#crowded = new Map(backlogs.crowded.map((crowded) => [crowded.uid, crowded]));
    this.#uncounted.counted(seq);
  }

  /** Drops the counts, when they are out of date. */
  forget(): void {
    this.counted({ ...this.#backlogs, total: 0, bytes: 0, crowded: [], quotas: [] });
  }

  /**
   * Returns the reason why the function has no room for a new call, or undefined if it has.
   * @param bytes the size of the call's record
   */
  refusal({ uid, name, maxBacklog }: Applicant, bytes: number, streamBytes: number): string | undefined {
    const backlogs = this.#backlogs;
    const recent = this.#uncounted.of(uid);
    const occupancy = {
      own: plus(this.#crowded.get(uid) ?? NO_USE, recent),
      total: plus({ calls: backlogs.total, bytes: backlogs.bytes }, this.#uncounted.total),
      limit: openLimit(backlogs.maxTotal, streamBytes),
      unseen: plus(NO_USE, recent, Math.min(Math.max(0, backlogs.dataPlanes - 1), OTHERS_ASSUMED)),
      maxBacklog,
      quotas: backlogs.quotas?.flatMap((quota) =>
        reaches(quota, name) ? this.#uncounted.addedTo(quota) : [],
      ),
    };
    return refusalOf(name, occupancy, bytes);
  }

  /** Counts a call until {@link release}, or until it is {@link stored} and the leader has counted it. */
  admit(fn: Pick<Applicant, 'uid' | 'name'>, bytes: number): Admitted {
    return this.#uncounted.admit(fn, bytes);
  }

  /** Call this when the call's record has been stored under the number `seq`. */
  stored(call: Admitted, seq: number): void {
    call.seq = seq;
    if (seq <= this.#backlogs.seq) this.release(call);
  }

  release(call: Admitted): void {
    this.#uncounted.release(call);
  }
}
