/**
 * The state of this folder, `s.capacity`: the use of each quota (a limit for all functions with one name
 * prefix), and the records of the search for room. Only this folder writes them.
 *
 * When a start fits on no worker or not into its quota, scaling, trials and tasks call this folder. It
 * chooses other sandboxes to stop, and keeps the capacity that they free, the room, for that start. To follow
 * that, begin with needs.ts, then read seek-room.ts and victims.ts. Only the limits of the quotas are
 * replicated. A new leader computes everything else again.
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import {
  NO_QUOTAS,
  type Placed,
  type Pool,
  type Preemption,
  type QuotaNode,
  type RevisionNode,
  type Sandbox,
  type WorkerNode,
} from '../nodes.ts';
import type { HostStarts } from './host-starts.ts';

/** Sandboxes that might be stopped, grouped by the pool (a worker or a quota) in which that frees room. */
interface SandboxList {
  readonly listedMs: number;
  readonly byPool: ReadonlyMap<Pool, readonly Placed[]>;
}

export class CapacityTables {
  /** All quotas with their use, the longest prefix first (quotas.ts). */
  readonly quotas: readonly QuotaNode[] = NO_QUOTAS;
  /**
   * A short-lived cache of the idle sandboxes that might be stopped (candidates.ts), for each quota. The key
   * undefined has the list for the whole cluster, which applies when the workers are full.
   */
  readonly idle: ReadonlyMap<QuotaNode | undefined, SandboxList> = new Map();
  /** The same for sandboxes that serve requests, which only an urgent start may stop. */
  readonly busy: ReadonlyMap<QuotaNode | undefined, SandboxList> = new Map();
  /**
   * For each revision that waits for room: the sandboxes that are being stopped for it. No other start may
   * use the room that they free (promises.ts).
   */
  readonly preemptions: ReadonlyMap<RevisionNode, readonly Preemption[]> = new Map();
  /** For each function whose last sandbox only streams had kept: where and when it gave way (turns.ts). */
  readonly loans: ReadonlyMap<FunctionUid, { readonly worker: WorkerNode; readonly sinceMs: number }> =
    new Map();
  /**
   * By host: the memory that starts in progress will take. Hosts that do not measure their memory are
   * missing.
   */
  readonly hostStarts: ReadonlyMap<string, HostStarts<Sandbox>> = new Map();
}
