/**
 * The state of the leader's scheduler of asynchronous calls (scheduler.ts): an open call, the queue of one
 * function, and a runner, which is a data plane that runs calls. In a roll call, the leader asks each runner
 * which calls it has. Orders are the leader's next message to a runner.
 */
import type { DataPlaneId, FunctionName, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { CallHead, CallId, CallRef } from '../model/call.ts';
import { Heap } from './heap.ts';

/** A call that has not ended. */
export interface OpenCall {
  /** The call's latest record in the store, without the request's body. */
  readonly head: CallHead;
  /** The number of the call's first record that this leader received. */
  readonly firstSeq: number;
  readonly queue: CallQueue;
  /** The data plane that the call is assigned to or runs on. Without one, it is in `queue.waiting`. */
  runner: Runner | undefined;
  /** The head's `acceptor`, until the call is assigned. A data plane that drops it is not preferred again. */
  acceptor: DataPlaneId | undefined;
  /** The number of successive replies to roll calls that did not list the call. */
  misses: number;
}

export interface QueueFigures {
  /** The waiting calls, including delayed ones and those that wait for a retry or for capacity. */
  readonly waiting: number;
  readonly running: number;
  /** The time since the oldest open call was first due, or 0 if none is due. */
  readonly oldestAgeMs: number;
}

/** The open calls of one function. It exists only while there are any. */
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
  /** The calls that have a runner. `activeBytes` is the size of their bodies. */
  readonly active: Set<OpenCall> = new Set();
  activeBytes = 0;
  running = 0;
  /** No call of this function is assigned before this time. It is set when a data plane has dropped one. */
  restsUntilMs = 0;
  /** The time by which the queue is ordered among the scheduler's timers. */
  wakeMs = 0;
  lastRunner: DataPlaneId | undefined;

  constructor(uid: FunctionUid, name: FunctionName) {
    this.uid = uid;
    this.name = name;
  }

  /**
   * Returns the waiting call to assign next, which is usually the one that is due first. A call that found no
   * free sandbox is due again after a pause. If the function's calls run one at a time, such a call stays
   * first during that pause, so later calls overtake only a call whose record has an error, such as that of a
   * failed attempt.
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

/**
 * After this many unanswered roll calls, a data plane gets no calls, and loses those that it has not begun.
 */
export const SILENT_ROUNDS = 3;

export class Runner {
  readonly id: DataPlaneId;
  readonly calls: Set<OpenCall> = new Set();
  bytes = 0;
  isLive = false;
  hasAnswered = false;
  isStopping = false;
  /** The number of roll calls since its last reply. */
  silentRounds = 0;
  /**
   * The fields from here on collect the next orders: calls to run, calls to abort, calls to return unless
   * they have begun, and ended calls that callers wait for.
   */
  assigned: CallRef[] = [];
  aborted: CallId[] = [];
  withdrawn: CallId[] = [];
  ended: CallId[] = [];
  /** The number of the roll call to send with the next orders, or 0 for none. */
  round = 0;

  constructor(id: DataPlaneId) {
    this.id = id;
  }

  get hasRoom(): boolean {
    const isAvailable =
      this.isLive && this.hasAnswered && !this.isStopping && this.silentRounds < SILENT_ROUNDS;
    return isAvailable && this.calls.size < limits.callsPerDataPlane && this.bytes < limits.activeCallsBytes;
  }

  get hasOrders(): boolean {
    const { round, assigned, aborted, withdrawn, ended } = this;
    return round + assigned.length + aborted.length + withdrawn.length + ended.length > 0;
  }
}
