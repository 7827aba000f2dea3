/**
 * The table of who may stop whose sandboxes (docs/internals/adr/0088-one-way-to-make-room.md).
 *
 * A need is a request for room that is not free: for one start on full workers or in a full quota, or for a
 * host that is short of memory. Its kind says how urgent it is. A rank is a kind of sandbox that can be
 * stopped for it, a victim. seek-room.ts states the needs of revisions. The others come from trials (the test
 * starts of deployments), tasks (sandboxes that run a command), full-host.ts and last-sandbox.ts.
 *
 * victims.ts tries the ranks of the need's row from left to right, and takes the first that gives enough room
 * on one worker or in the quota. No need takes the sandboxes of another function's `min`. ranks.ts has the
 * exact test of each rank:
 *
 *   postponed     a start that its worker postpones for lack of CPU
 *   lingering     long idle, and running only because of the default grace period
 *   replaced      of the revision that the waiting one replaces, except its last
 *   idle          without requests, the longest idle first
 *   unneeded      busy, but no synchronous caller needs it, and it is not its revision's last
 *   backlog       unneeded, and its revision has asynchronous calls
 *   equal         unneeded, and its revision keeps at least as many sandboxes as the waiting one gets
 *   excess        busy, and its revision keeps at least as many sandboxes as the waiting one gets
 *   surplus       scaled away, and still running for long responses or sessions
 *   further       busy, and not its revision's last
 *   turn          for a first sandbox: in a quota, any after five seconds; else one that only streams keep
 *   last          busy, even if it is its revision's only one
 *   predecessor   the function's own, together with idle ones if that is not enough
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import type { FitRequest } from '../../placement/filter.ts';
import type { Placed, QuotaNode, RevisionNode, WorkerNode } from '../nodes.ts';

/** The kinds of victims, the cheapest first. The header describes each. */
export type RankName =
  | 'postponed'
  | 'lingering'
  | 'replaced'
  | 'idle'
  | 'backlog'
  | 'equal'
  | 'unneeded'
  | 'excess'
  | 'surplus'
  | 'further'
  | 'turn'
  | 'last'
  | 'predecessor';

export type NeedKind =
  | 'guarantee'
  | 'requests'
  | 'calls'
  | 'minimum'
  | 'queue'
  | 'trial'
  | 'command'
  | 'host'
  | 'start'
  | 'successor';

/**
 * The ranks that each kind of need may take, in the order in which they are tried. The strongest need is
 * first.
 */
export const NEEDS: Readonly<Record<NeedKind, readonly RankName[]>> = {
  /**
   * A revision's minimum in a quota. Deployments are refused unless all minimums fit, so it may take any
   * other sandbox.
   */
  guarantee: ['postponed', 'lingering', 'replaced', 'idle', 'unneeded', 'surplus', 'further', 'last'],
  /**
   * Requests that have queued for half a second. Asynchronous calls count only if their revision has no
   * sandbox.
   */
  requests: ['postponed', 'lingering', 'replaced', 'idle', 'unneeded', 'excess', 'surplus', 'turn'],
  /** A backlog of asynchronous calls in a quota, which may get an equal share. */
  calls: ['postponed', 'lingering', 'replaced', 'idle', 'equal', 'surplus'],
  /** A minimum on the workers, or the first sandbox of a deployment, even if no request waits. */
  minimum: ['postponed', 'lingering', 'replaced', 'idle', 'backlog', 'surplus'],
  /** Any other queue. */
  queue: ['postponed', 'lingering', 'replaced', 'idle'],
  /** The sandbox that tests a deployment. It can be skipped, so it takes nothing that is in use. */
  trial: ['postponed', 'lingering', 'idle'],
  /** A run, a release command, or an instance of a background process. */
  command: ['postponed', 'lingering', 'idle', 'surplus'],
  /** Running sandboxes have grown into the memory that their host keeps in reserve (full-host.ts). */
  host: ['lingering', 'idle', 'surplus'],
  /** A start that no request waits for, such as a move. */
  start: ['postponed', 'lingering', 'replaced'],
  /**
   * A start that replaces its function's sandboxes, if the rows above give it no room. last-sandbox.ts
   * decides.
   */
  successor: ['predecessor'],
};

/** A request for room: for one sandbox, or for a host's reserve of memory. */
export interface Need {
  readonly kind: NeedKind;
  /** The requirements of the start. Its size is the expected one, which may be a guess. */
  readonly request: FitRequest;
  /**
   * The part of that size that is measured or declared. For the rest, which is a guess, only the ranks
   * `postponed` and `lingering` are taken.
   */
  readonly knownMiB: number;
  /**
   * The least memory with which the start can become ready. It is set only if the start may use the memory
   * that its host keeps in reserve.
   */
  readonly leastMiB?: number | undefined;
  /** The full quota. Undefined: the workers are full. */
  readonly quota?: QuotaNode | undefined;
  /** Set only for the kind `host`: a worker on that host. Of the request, only the size then counts. */
  readonly host?: WorkerNode;
  /** The revision that gets the room. */
  readonly taker?: RevisionNode;
  /** The taker's ready and starting sandboxes. */
  readonly has?: number;
  /**
   * The sandboxes that the taker will have with this start, and with those that have room coming. Undefined:
   * 1.
   */
  readonly share?: number;
  /** Whether the need repeats an earlier one whose victims are slow to exit. */
  readonly isRepeated?: boolean;
  /** Idle sandboxes that were used after this time stay. */
  readonly usedBeforeMs?: number;
  /**
   * Selects functions whose deployment is in progress. The last ready sandbox of each is left to
   * last-sandbox.ts, unless it has the rank `lingering`.
   */
  readonly isDeploying?: (uid: FunctionUid) => boolean;
  /** Set only for the kind `successor`: the function's ready sandboxes. The first in the list stops last. */
  readonly predecessors?: readonly Placed[];
  /** Selects sandboxes that must not stop for this need. */
  readonly isExempt?: (placed: Placed) => boolean;
}
