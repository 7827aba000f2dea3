/**
 * The order of work on a replica's one thread: in every turn Raft input first, then either prompt work (a caller waits for it) or bulk work,
 * for at most `sliceMs`. Passes over tables share that budget ({@link TurnLoop.inSteps}).
 */
import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../ports/system.ts';

export type Work = () => void;

/** Long work as a generator that yields wherever it may be interrupted, such as after each row. */
export type Steps = Iterator<void, void>;

export interface TurnLoopOptions {
  readonly sliceMs: number;
  /** Waiting bulk work per source; more is refused, as NATS would drop it. */
  readonly maxBulk: number;
  /** Called after each turn's work, before the loop sleeps: flush what the turn produced. */
  readonly endOfTurn: () => void;
  readonly onError: (error: unknown) => void;
}

/** Who sent bulk work. Neither source waits until all work of the other is done. */
export type BulkSource = 'workers' | 'data-planes';

/** Time that is counted for work whose duration a coarse clock measures as zero. */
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
 * Gives each source half of the time while both have work. Taking turns item by item would delay workers by seconds: one part of a data
 * plane's table takes as long as fifty heartbeats.
 */
class Alternating {
  readonly #queues: Readonly<Record<BulkSource, Queue>> = {
    workers: new Queue(),
    'data-planes': new Queue(),
  };
  /** By how much the time spent for workers exceeds that for data planes, since both have had work. */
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
  /** Long work that continues in a later turn. */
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

  /** Bulk work refused because too much was waiting. */
  get refused(): number {
    return this.#refused;
  }

  /** Runs before any bulk work that waits. Not bounded here: it comes from the few other replicas and the disk. */
  raft(work: Work): void {
    this.#raft.push(work);
    this.#schedule();
  }

  /** False when too much waits: the work is dropped. */
  bulk(work: Work, source: BulkSource = 'workers'): boolean {
    return this.#admit(this.#bulk.of(source), work);
  }

  /** Runs ahead of bulk work, in every other turn while there is such work. False as in `bulk`. */
  prompt(work: Work): boolean {
    return this.#admit(this.#prompt, work);
  }

  /** Begins at once if the present turn has time left, and continues in later turns. It is never refused. */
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

  /** Messages are sent at the end of a turn. So prompt work has turns of its own: every other one while there is bulk work as well. */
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
    // Long work may have used up the budget, and must not starve the queue.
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

  /** One piece of long work in each turn, in rotation. It gets half of the budget while bulk work waits, and at least one step. */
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

  /** One bad message must not stop the loop; a broken assertion must, so the handler decides. */
  #run(work: Work): void {
    try {
      work();
    } catch (error) {
      this.#options.onError(error);
    }
  }
}
