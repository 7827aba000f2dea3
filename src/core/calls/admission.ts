/**
 * Decides whether a data plane accepts an asynchronous call (submissions.ts calls it). It checks the
 * function's share of the queue (shares.ts) without asking the leader. It uses the leader's last counts, plus
 * the calls that were accepted here and that those counts do not include yet. So calls that other data planes
 * accept at the same moment may exceed a limit.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Backlogs } from '../model/call.ts';
import { reaches } from '../model/cluster/token.ts';
import { NO_USE, openLimit, plus, refusalOf, type Use } from './shares.ts';
import { Uncounted, type Admitted } from './uncounted.ts';

/**
 * Without a leader no counts arrive, and each data plane would fill a whole share. So up to this many others
 * are taken to accept as much as this one. A higher number would refuse a burst at one data plane of a large
 * cluster.
 */
const OTHERS_ASSUMED = 3;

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
  #crowded = new Map<FunctionUid, Use>();
  readonly #uncounted = new Uncounted();

  counted(backlogs: Backlogs): void {
    // A lower number is from a stream that has replaced the one with these calls, so all of them are
    // released.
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

  stored(call: Admitted, seq: number): void {
    call.seq = seq;
    if (seq <= this.#backlogs.seq) this.release(call);
  }

  release(call: Admitted): void {
    this.#uncounted.release(call);
  }
}
