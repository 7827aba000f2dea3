/** The leader's record of one function's tasks. */
import { functionUid, type FunctionName, type FunctionUid, type SandboxId } from '../../../lib/ids.ts';
import type { Turn } from '../../placement/placement.ts';
import type { PlacedTask } from '../nodes.ts';

/** The early exits of one process, since its revision or its secrets have changed. */
export interface ProcessRecord {
  readonly failures: number;
  readonly backoffUntilMs: number;
  readonly reason: string;
  readonly log: string;
  /** Why no instance can start or move; empty: nothing is in the way. */
  readonly lack: string;
}

export class TaskNode {
  readonly name: FunctionName;
  readonly turn: Turn;
  readonly placed: ReadonlySet<PlacedTask> = new Set();
  /** The function whose processes are wanted. 0: none is. */
  readonly uid: FunctionUid = functionUid(0);
  /** The revision and the secrets that `processes` belong to. */
  readonly target: string = '';
  readonly processes: ReadonlyMap<string, ProcessRecord> = new Map();
  /** BP6. The keys of finished lines that are not committed yet, each with the time of its next proposal. */
  readonly uncommitted: ReadonlyMap<number, number> = new Map();
  /** The instances that `baton restart` replaces. */
  readonly restarted: ReadonlySet<SandboxId> = new Set();
  /** When idle sandboxes were last withdrawn for one of its tasks. */
  readonly evictedMs: number = Number.NEGATIVE_INFINITY;

  constructor(name: FunctionName, turn: Turn) {
    this.name = name;
    this.turn = turn;
  }
}
