/** The scheduler's state: an open call, the calls of one function, and a data plane that runs calls. */
import type { DataPlaneId, FunctionName, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { CallHead, CallId, CallRef } from '../model/call.ts';
import { Heap } from './heap.ts';

export interface OpenCall {
  readonly head: CallHead;
  /** The first of its records that this leader received. */
  readonly firstSeq: number;
  readonly queue: CallQueue;
  /** The data plane that it is assigned to or runs on. Undefined: it is in `queue.waiting`. */
  runner: Runner | undefined;
  /** Answers to roll calls in a row that did not list it. */
  misses: number;
}

export interface QueueFigures {
  /** Includes delayed calls, and those that wait for a retry or for capacity. */
  readonly waiting: number;
  readonly running: number;
  /** Since the oldest open call was first due; 0 if none is due. */
  readonly oldestAgeMs: number;
}

/** Exists only while its function has open calls. */
export class CallQueue {
  readonly uid: FunctionUid;
  readonly name: FunctionName;
  readonly waiting: Heap<OpenCall> = new Heap(
    ({ head: a }, { head: b }) => (a.dueMs - b.dueMs || a.seq - b.seq) < 0,
  );
  /** All open calls. */
  readonly byAge: Heap<OpenCall> = new Heap(
    (a, b) => (a.head.firstDueMs - b.head.firstDueMs || a.firstSeq - b.firstSeq) < 0,
  );
  /** The calls that have a runner, and the size of their bodies. */
  readonly active: Set<OpenCall> = new Set();
  activeBytes = 0;
  running = 0;
  /** Nothing is assigned before this time. */
  restsUntilMs = 0;
  /** Its place among the scheduler's timers. */
  wakeMs = 0;
  lastRunner: DataPlaneId | undefined;

  constructor(uid: FunctionUid, name: FunctionName) {
    this.uid = uid;
    this.name = name;
  }

  /**
   * The waiting call to assign next. A call that found no capacity is due again after a pause. If calls run one at a time, it keeps its
   * place meanwhile, so that only a call with an error is overtaken.
   */
  next(concurrency: number): OpenCall | undefined {
    const oldest = this.byAge.first;
    const keepsPlace = concurrency === 1 && oldest?.runner === undefined && oldest?.head.error === '';
    return keepsPlace ? oldest : this.waiting.first;
  }

  figures(nowMs: number): QueueFigures {
    const oldestAgeMs = Math.max(0, nowMs - (this.byAge.first?.head.firstDueMs ?? nowMs));
    return { waiting: this.byAge.size - this.running, running: this.running, oldestAgeMs };
  }
}

/** Unanswered roll calls after which a data plane gets no calls, and loses those that it has not claimed. */
export const SILENT_ROUNDS = 3;

export class Runner {
  readonly id: DataPlaneId;
  readonly calls: Set<OpenCall> = new Set();
  bytes = 0;
  isLive = false;
  hasAnswered = false;
  isStopping = false;
  silentRounds = 0;
  /** For its next orders. */
  assigned: CallRef[] = [];
  aborted: CallId[] = [];
  withdrawn: CallId[] = [];
  ended: CallId[] = [];
  round = 0;

  constructor(id: DataPlaneId) {
    this.id = id;
  }

  get hasRoom(): boolean {
    const isAvailable =
      this.isLive && this.hasAnswered && !this.isStopping && this.silentRounds < SILENT_ROUNDS;
    return isAvailable && this.calls.size < limits.callsPerDataPlane && this.bytes < limits.heldCallsBytes;
  }

  get hasOrders(): boolean {
    const { round, assigned, aborted, withdrawn, ended } = this;
    return round + assigned.length + aborted.length + withdrawn.length + ended.length > 0;
  }
}
