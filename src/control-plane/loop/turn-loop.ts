/**
 * Orders the work on a replica's one thread, so that neither Raft nor a cold start waits behind the reports
 * of a large fleet. replica.ts owns the loop, and the Raft driver and the leader's services submit work to
 * it.
 *
 * Each turn first runs Raft's input. It then runs either prompt work, for which a caller waits, or bulk work,
 * such as heartbeats, for about `sliceMs`. Passes over tables share that budget ({@link TurnLoop.inSteps}).
 */
import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../ports/system.ts';

export type Work = () => void;

/** Long work as a generator that yields wherever it may be interrupted, such as after each row. */
export type Steps = Iterator<void, void>;

export interface TurnLoopOptions {
  readonly sliceMs: number;
  /**
   * The most work that may wait in one queue of prompt or bulk work. More is refused, as NATS would drop it.
   */
  readonly maxBulk: number;
  /** Called at the end of each turn, to send the messages that the turn has produced. */
  readonly endOfTurn: () => void;
  readonly onError: (error: unknown) => void;
}

/**
 * The sender of bulk work. The two share the time, so that neither waits until all work of the other is done.
 */
export type BulkSource = 'workers' | 'data-planes';

/** The time that is counted for work whose duration a coarse clock measures as zero. */
const LEAST_MS = 0.001;

/** A first-in, first-out queue that never moves its items. */
class Queue {
  #items: Work[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  push(work: Work): void {
    this.#items.push(work);
  }

  shift(): Work | undefined {
    const work = this.#items[this.#head];
    if (work === undefined) return undefined;
    this.#head++;
    if (this.#head === this.#items.length) this.clear();
    return work;
  }

  clear(): void {
    this.#items = [];
    this.#head = 0;
  }
}

/**
 * Gives each source half of the time while both have work. Taking turns item by item would delay workers by
 * seconds: one part of a data plane's table takes as long as fifty heartbeats.
 */
class Alternating {
  readonly #queues: Readonly<Record<BulkSource, Queue>> = {
    workers: new Queue(),
    'data-planes': new Queue(),
  };
  /**
   * The amount by which the time spent for workers exceeds that for data planes, since both have had work.
   */
  #aheadMs = 0;
  #last: BulkSource = 'workers';

  of(source: BulkSource): Queue {
    return this.#queues[source];
  }

  get size(): number {
    return this.#queues.workers.size + this.#queues['data-planes'].size;
  }

  shift(): Work | undefined {
    const { workers, 'data-planes': dataPlanes } = this.#queues;
    // A source without work saves up no time.
    if (workers.size === 0 || dataPlanes.size === 0) this.#aheadMs = 0;
    this.#last =
      dataPlanes.size === 0 || (workers.size > 0 && this.#aheadMs <= 0) ? 'workers' : 'data-planes';
    return this.#queues[this.#last].shift();
  }

  /** Records how long the last item took. */
  took(ms: number): void {
    const weightMs = Math.max(ms, LEAST_MS);
    this.#aheadMs += this.#last === 'workers' ? weightMs : -weightMs;
  }

  clear(): void {
    this.#queues.workers.clear();
    this.#queues['data-planes'].clear();
  }
}

export class TurnLoop {
  readonly #clock: Clock;
  readonly #options: TurnLoopOptions;
  #raft: Work[] = [];
  readonly #prompt = new Queue();
  readonly #bulk = new Alternating();
  /** The long work that continues in a later turn. */
  readonly #unfinished: Steps[] = [];
  /** The end of the present turn's budget. */
  #untilMs = Number.NEGATIVE_INFINITY;
  #isPromptsTurn = false;
  #scheduled = false;
  #stopped = false;
  #refused = 0;

  constructor(clock: Clock, options: TurnLoopOptions) {
    assert(options.sliceMs > 0 && options.maxBulk > 0, 'a slice and a bound');
    this.#clock = clock;
    this.#options = options;
  }

  /** The number of work items that were refused because too much was waiting. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Queues Raft's work, which runs before all other waiting work. It needs no bound here, because it comes
   * from the few other replicas and the disk.
   */
  raft(work: Work): void {
    this.#raft.push(work);
    this.#schedule();
  }

  /** Queues bulk work. If too much is waiting, it drops the work and returns false. */
  bulk(work: Work, source: BulkSource = 'workers'): boolean {
    return this.#admit(this.#bulk.of(source), work);
  }

  /**
   * Queues work that runs ahead of bulk work, in every other turn while there is such work. It returns false
   * as `bulk` does.
   */
  prompt(work: Work): boolean {
    return this.#admit(this.#prompt, work);
  }

  /**
   * Runs long work, which begins at once if the present turn has time left, and continues in later turns. It
   * is never refused.
   */
  inSteps(steps: Steps): void {
    this.#advance(steps);
    if (this.#unfinished.length > 0) this.#schedule();
  }

  #advance(steps: Steps): void {
    while (this.#clock.now() < this.#untilMs) if (steps.next().done === true) return;
    this.#unfinished.push(steps);
  }

  #admit(queue: Queue, work: Work): boolean {
    if (queue.size >= this.#options.maxBulk) {
      this.#refused++;
      return false;
    }
    queue.push(work);
    this.#schedule();
    return true;
  }

  stop(): void {
    this.#stopped = true;
    this.#raft = [];
    this.#prompt.clear();
    this.#bulk.clear();
    this.#unfinished.length = 0;
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#clock.soon(() => this.#turn());
  }

  /**
   * Runs one turn. Messages are sent only at the end of a turn, so bulk work in the same turn would delay the
   * results of prompt work. Prompt work therefore has turns of its own: every other one while there is bulk
   * work as well.
   */
  #turn(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    this.#drainRaft();
    const hasOther = this.#bulk.size + this.#unfinished.length > 0;
    this.#isPromptsTurn = this.#prompt.size > 0 && (!this.#isPromptsTurn || !hasOther);
    const untilMs = this.#clock.now() + this.#options.sliceMs;
    if (!this.#isPromptsTurn) this.#continueLongWork();
    this.#untilMs = untilMs;
    const queue = this.#isPromptsTurn ? this.#prompt : this.#bulk;
    let now = this.#clock.now();
    // At least one item runs, even if long work has used up the budget, so that the queue does not starve.
    do {
      const work = queue.shift();
      if (work === undefined) break;
      this.#run(work);
      const beganMs = now;
      now = this.#clock.now();
      if (!this.#isPromptsTurn) this.#bulk.took(now - beganMs);
      if (this.#raft.length === 0) continue;
      this.#drainRaft();
      now = this.#clock.now();
    } while (now < untilMs && !this.#stopped);
    this.#run(this.#options.endOfTurn);
    this.#untilMs = Number.NEGATIVE_INFINITY;
    const isIdle = this.#prompt.size + this.#bulk.size + this.#unfinished.length === 0;
    if (isIdle) this.#isPromptsTurn = false;
    if (!isIdle || this.#raft.length > 0) this.#schedule();
  }

  /**
   * Continues one piece of long work in each turn, in rotation. It gets half of the budget while bulk work
   * waits, and at least one step.
   */
  #continueLongWork(): void {
    const steps = this.#unfinished.shift();
    if (steps === undefined) return;
    this.#untilMs = this.#clock.now() + this.#options.sliceMs / (this.#bulk.size > 0 ? 2 : 1);
    this.#run(() => {
      if (steps.next().done !== true) this.#advance(steps);
    });
  }

  #drainRaft(): void {
    while (this.#raft.length > 0) {
      const batch = this.#raft;
      this.#raft = [];
      for (const work of batch) this.#run(work);
    }
  }

  /** Runs the work, and passes an error to `onError`, which decides whether the replica stops. */
  #run(work: Work): void {
    try {
      work();
    } catch (error) {
      this.#options.onError(error);
    }
  }
}
