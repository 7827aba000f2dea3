/** The changes of routes, trials and canaries that are in progress. */
import type { FunctionUid, SandboxId } from '../../../lib/ids.ts';
import type { CanaryWatch, Trial } from '../nodes.ts';

/** A wait until every live data plane follows the routes of `uid` as of `specIndex`. */
interface RoutesWait {
  readonly uid: FunctionUid;
  readonly specIndex: number;
  readonly sinceMs: number;
  readonly deadlineMs: number;
}

export class RolloutTables {
  /** Functions with new routes, for as long as a data plane may use the previous ones, and since when. */
  readonly open: ReadonlyMap<FunctionUid, number> = new Map();
  readonly waits: ReadonlyMap<number, RoutesWait> = new Map();
  /** Functions with a running canary. */
  readonly canaries: ReadonlyMap<FunctionUid, CanaryWatch> = new Map();
  readonly trials: ReadonlyMap<SandboxId, Trial> = new Map();
  /** Trials that failed or were lost with their workers, to be repeated once: the fault may be the worker's. */
  readonly failedTrials: readonly Trial[] = [];
}
