/**
 * Carries out the effects of a worker's core in order, for worker.ts. Some effects write the worker's state
 * file: a higher fence, or its cordon (whether it accepts new sandboxes). Each other effect waits until the
 * writes before it are durable, so nothing is done under a fence that a restart could forget.
 *
 *   EQ1  Reports pass an overdue write of a fence, because they change nothing on this worker. Otherwise a
 *        worker whose disk hangs would count as dead under a new leader, and its processes would run twice.
 *        Reports never pass the write of a cordon, because they acknowledge it.
 */
import type { WorkerEffect } from '../core/worker/types.ts';
import type { Clock } from '../ports/system.ts';

type Write = Extract<WorkerEffect, { kind: 'persist' }>;
/**
 * An effect other than a write of the state file, such as a report to the leader or the start of a sandbox.
 */
export type Action = Exclude<WorkerEffect, Write>;

interface EffectQueueOptions {
  readonly clock: Clock;
  /** A write that takes this long is overdue (EQ1). */
  readonly overdueMs: number;
  readonly save: (write: Write) => Promise<void>;
  readonly perform: (action: Action) => void;
  readonly onFatal: (error: Error) => void;
}

export class EffectQueue {
  readonly #options: EffectQueueOptions;
  /** The effects that are not done yet. A write stays at the head while it runs. */
  #effects: WorkerEffect[] = [];
  #isWriting = false;
  /** Whether the running write is overdue. */
  #isStalled = false;

  constructor(options: EffectQueueOptions) {
    this.#options = options;
  }

  /**
   * Whether the worker's current fence is on disk, which it is if no write of a fence is queued or running.
   */
  get isFenceDurable(): boolean {
    return !this.#effects.some((one) => one.kind === 'persist' && one.change === 'fence');
  }

  add(effects: readonly WorkerEffect[]): void {
    this.#effects.push(...effects);
    this.#carryOut();
  }

  clear(): void {
    this.#effects = [];
  }

  #carryOut(): void {
    if (this.#isStalled) this.#sendReports();
    while (!this.#isWriting) {
      const [effect] = this.#effects;
      if (effect === undefined) return;
      if (effect.kind === 'persist') return this.#write(effect);
      this.#effects.shift();
      this.#options.perform(effect);
    }
  }

  #write(write: Write): void {
    const { clock, overdueMs, save, onFatal } = this.#options;
    this.#isWriting = true;
    const overdue = clock.after(overdueMs, () => {
      this.#isStalled = true;
      this.#sendReports();
    });
    const onSaved = (): void => {
      overdue.cancel();
      this.#isStalled = false;
      this.#isWriting = false;
      this.#effects.shift();
      this.#carryOut();
    };
    save(write).then(onSaved, onFatal);
  }

  /** Sends the queued reports in spite of an overdue write, up to the first write of a cordon (EQ1). */
  #sendReports(): void {
    const cordonAt = this.#effects.findIndex((one) => one.kind === 'persist' && one.change === 'cordon');
    const before = this.#effects.splice(0, cordonAt === -1 ? Infinity : cordonAt);
    this.#effects = [...before.filter(({ kind }) => kind !== 'report'), ...this.#effects];
    for (const effect of before) if (effect.kind === 'report') this.#options.perform(effect);
  }
}
