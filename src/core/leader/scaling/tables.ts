/** The revisions that wait for a decision, and the budgets for starts. */
import type { FunctionName, FunctionUid, RevisionId } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import type { Readable } from '../editing.ts';
import type { Placed, RevisionNode, WorkerNode } from '../nodes.ts';
import { DueRevisions } from './due-revisions.ts';
import type { HostRecord } from './host-record.ts';
import type { LongRequests } from './long-requests.ts';

interface Saturation {
  readonly cores: number;
  /** The worker's latest held start, and when that was last in progress. */
  readonly start: Placed;
  readonly seenMs: number;
}

export interface CpuLimit {
  readonly workers: ReadonlyMap<WorkerNode, Saturation>;
  readonly longRequests: LongRequests;
  /** At the last review. */
  readonly wasOverloaded: boolean;
}

export class ScalingTables {
  /** Revisions whose scale may change without a new event: decided every decideEveryMs, unless they sleep (sleep.ts). */
  readonly active: Readable<DueRevisions, 'size' | 'has' | 'wakeMs'> = new DueRevisions();
  /** Revisions that need not wait for the next tick: room was made for them, or a sandbox became ready while others are to be moved. */
  readonly arrived: ReadonlySet<RevisionId> = new Set();
  /** To be decided before the next round begins. */
  readonly deciding: ReadonlySet<RevisionId> = new Set();
  /** Revisions that no worker has room for: decided again when a worker joins. */
  readonly unschedulable: ReadonlySet<RevisionId> = new Set();
  /** Revisions whose starts wait for the next tick, oldest first. They are decided before all others. */
  readonly postponed: ReadonlySet<RevisionId> = new Set();
  /** Revisions whose latest load their scaler has not seen yet, oldest first. */
  readonly unobserved: ReadonlySet<RevisionId> = new Set();
  /** Starts that may still be commanded before the next tick. */
  readonly startsLeft: number = limits.startsPerTick;
  readonly nextDecideMs: number = 0;
  /** Replacements for sandboxes that are to be moved. Those that have started are removed when the next one is to begin. */
  readonly moves: ReadonlySet<Placed> = new Set();
  /** Revisions that had a minimum of two or more at a decision, in the order in which rebalancing.ts checks them. */
  readonly redundant: ReadonlySet<RevisionNode> = new Set();
  readonly nextRebalanceMs: number = 0;
  /** Of the functions that have had a request or a failure in this term (avoidance.ts). */
  readonly hostRecords: ReadonlyMap<FunctionName, HostRecord> = new Map();
  /** Those that may have a suspect or avoided worker, in the order of their next review. */
  readonly troubled: ReadonlyMap<FunctionName, FunctionUid> = new Map();
  /** By the id of a host: the functions that blamed it at their last review. */
  readonly blaming: ReadonlyMap<string, Set<FunctionName>> = new Map();
  readonly nextReviewMs: number = 0;
  /** Of the revisions that are limited by CPU. */
  readonly cpuLimits: ReadonlyMap<RevisionId, CpuLimit> = new Map();
  /** Revisions without a concurrency limit whose callers have recently left (cpu-use.ts). */
  readonly abandoned: ReadonlySet<RevisionNode> = new Set();
  /** Sandboxes that were started as spares (XS3). */
  readonly spares: ReadonlySet<Placed> = new Set();
}
