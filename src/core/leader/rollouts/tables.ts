/**
 * The state of this folder, `s.rollouts`: the changes of functions that are in progress. A trial is the test
 * start before a deployment is stored (trials.ts). A rollout then moves the sandboxes to the new routes
 * (rollout.ts). A canary is a series of such changes, each after a comparison of error rates (canaries.ts).
 *
 * Nothing here is stored. A new leader finds open rollouts from the reports of data planes, begins a canary's
 * step again, and stops the trials that it finds.
 */
import type { FunctionUid, SandboxId } from '../../../lib/ids.ts';
import type { CanaryWatch, Placed, Trial, TrialPlan } from '../nodes.ts';

/**
 * An API request's wait until every live data plane uses the function's routes, its shares of traffic.
 * `specIndex` is the index of that change in the Raft log.
 */
interface RoutesWait {
  readonly uid: FunctionUid;
  readonly specIndex: number;
  readonly sinceMs: number;
  readonly deadlineMs: number;
}

/**
 * A trial that cannot run beside its function's sandboxes, because the program allows only one instance
 * (stop-first.ts). It is listed until its sandbox has exited, or belongs to the new revision.
 */
export interface SoleTrial {
  readonly plan: TrialPlan;
  /** When a worker was asked to fetch its code. */
  readonly prefetchedMs?: number;
  /** Set once the trial has begun to stop the function's sandboxes. No other may start then. */
  readonly isStopping?: true;
  /**
   * The hosts where those sandboxes ran. The trial is not repeated on another host after a failure, so it
   * prefers these.
   */
  readonly proven?: ReadonlySet<string> | undefined;
  /** The trial's sandbox, once it is created. */
  readonly placed?: Placed;
  /** The attempt before, which the kernel has killed on a full host. */
  readonly first?: Trial;
}

/** A trial for which idle sandboxes are stopping (trial-room.ts). */
interface WaitingTrial {
  readonly plan: TrialPlan;
  /** The trial that it repeats. */
  readonly first: Trial | undefined;
  /** When it began to wait. */
  readonly sinceMs: number;
  /** When sandboxes were last withdrawn for it. */
  readonly evictedMs: number;
  readonly victims: readonly Placed[];
}

export class RolloutTables {
  /**
   * The open rollouts: functions with new routes, for as long as a data plane may use the previous ones, and
   * since when. A function that neither has nor needs a sandbox is left out (fallback.ts).
   */
  readonly open: ReadonlyMap<FunctionUid, number> = new Map();
  /**
   * The API requests that wait for data planes to follow their routes, by the number of the wait (waits.ts).
   */
  readonly waits: ReadonlyMap<number, RoutesWait> = new Map();
  /** Functions with a running canary. */
  readonly canaries: ReadonlyMap<FunctionUid, CanaryWatch> = new Map();
  /** The trials that have a sandbox, until that ends or becomes the first one of the new revision. */
  readonly trials: ReadonlyMap<SandboxId, Trial> = new Map();
  /** By the number of the trial, the oldest first. Those of one function run one after the other. */
  readonly soleTrials: ReadonlyMap<number, SoleTrial> = new Map();
  /** By the number of the trial. */
  readonly waitingTrials: ReadonlyMap<number, WaitingTrial> = new Map();
  /**
   * Trials that failed or were lost with their workers, and that the next tick repeats, because the fault may
   * be the worker's or its host's.
   */
  readonly failedTrials: readonly Trial[] = [];
}
