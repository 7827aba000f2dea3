/**
 * Holds starts back until the worker's queue (core/worker/start-queue.ts) admits them, and samples the
 * sandboxes for it.
 */
import type { MemoryProbe } from '../../../core/worker/start-memory.ts';
import { StartQueue, type Start as QueuedStart } from '../../../core/worker/start-queue.ts';
import type { SandboxId } from '../../../lib/ids.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { Clock, Timer } from '../../../ports/system.ts';

/** Only while starts are queued. Postponed ones may stay for as long as an overload lasts. */
const SAMPLE_EVERY_MS = { queued: 50, postponed: 250 } as const;
/**
 * The search for starts that lack memory measures a sandbox of each queued revision, which is too dear for
 * every sample.
 */
const MEMORY_EVERY_MS = 250;
/** Well below the 30 s for which a leader waits for a trial's next report. */
const REPORT_EVERY_MS = 5_000;

export type GatedRequest = QueuedStart & Pick<StartRequest, 'onQueued' | 'onBusyCores' | 'onLacksMemory'>;

interface Start {
  readonly request: GatedRequest;
  readonly isRunnable: () => boolean;
  readonly begin: () => void;
  report?: Timer;
}

export class StartGate {
  readonly #clock: Clock;
  readonly #cores: number;
  readonly #queue: StartQueue;
  readonly #starts = new Map<SandboxId, Start>();
  readonly #threadCounts = new Map<SandboxId, (most: number) => number>();
  /** The starts that were last reported as postponed. */
  #postponed = new Set<SandboxId>();
  /** Those that were reported as postponed for memory. */
  readonly #lackingMemory = new Set<SandboxId>();
  #memoryReportedMs = Number.NEGATIVE_INFINITY;
  #isSamplePlanned = false;

  /** @param memory undefined: no start is postponed for memory */
  constructor(clock: Clock, cores: number, memory?: MemoryProbe) {
    this.#clock = clock;
    this.#cores = cores;
    this.#queue = new StartQueue(cores, (sandbox) => this.#threadCounts.get(sandbox)?.(cores) ?? 0, memory);
  }

  get begun(): number {
    return this.#queue.begun;
  }

  hasFreeCore(): boolean {
    return this.#queue.hasFreeCore();
  }

  /** Whether an older sandbox of its revision serves. */
  isFurther(request: GatedRequest): boolean {
    return this.#queue.isFurther(request);
  }

  /**
   * Resolves when the start may begin, and never after {@link leave}.
   * @param isRunnable false while the start only waits, as for a database
   * @returns its milliseconds in the queue; 0: it was not queued
   */
  async enter(request: GatedRequest, isRunnable: () => boolean): Promise<number> {
    const { sandbox, onQueued } = request;
    const queuedMs = this.#clock.now();
    const admitted = new Promise<void>((begin) => this.#starts.set(sandbox, { request, isRunnable, begin }));
    this.#queue.add(request);
    if (this.#admit().includes(sandbox)) return 0;
    const start = this.#starts.get(sandbox);
    if (start !== undefined && onQueued !== undefined) this.#keepReporting(start);
    await admitted;
    start?.report?.cancel();
    if (this.#postponed.delete(sandbox)) request.onBusyCores?.(undefined);
    if (this.#lackingMemory.delete(sandbox)) request.onLacksMemory?.(false);
    onQueued?.();
    return this.#clock.now() - queuedMs;
  }

  /** The start is over, whether or not it has begun. */
  leave(request: GatedRequest): void {
    const { sandbox } = request;
    this.#starts.get(sandbox)?.report?.cancel();
    this.#starts.delete(sandbox);
    this.#lackingMemory.delete(sandbox);
    this.#queue.remove(request, this.#clock.now());
    this.#admit();
  }

  /**
   * The sandbox takes requests.
   * @param countThreads counts those that use a core or wait for one, up to a number
   */
  addServing(request: GatedRequest, countThreads: (most: number) => number): void {
    this.#threadCounts.set(request.sandbox, countThreads);
    this.#queue.addServing(request);
  }

  removeServing(request: GatedRequest): void {
    this.#threadCounts.delete(request.sandbox);
    this.#queue.removeServing(request);
  }

  #keepReporting(start: Start): void {
    start.report = this.#clock.after(REPORT_EVERY_MS, () => this.#keepReporting(start));
    start.request.onQueued?.();
  }

  #admit(): readonly SandboxId[] {
    const admitted = this.#queue.admit(this.#clock.now());
    for (const sandbox of admitted) this.#starts.get(sandbox)?.begin();
    if (!this.#queue.isEmpty && !this.#isSamplePlanned) {
      this.#isSamplePlanned = true;
      const everyMs =
        this.#postponed.size === this.#starts.size ? SAMPLE_EVERY_MS.postponed : SAMPLE_EVERY_MS.queued;
      this.#clock.after(everyMs, () => this.#sample());
    }
    return admitted;
  }

  #sample(): void {
    this.#isSamplePlanned = false;
    for (const sandbox of this.#queue.toSample)
      this.#queue.onSample(sandbox, this.#starts.get(sandbox)?.isRunnable() ?? true);
    this.#queue.sampleServing(this.#clock.now());
    this.#reportPostponed();
    this.#reportLackingMemory();
    this.#admit();
  }

  #reportLackingMemory(): void {
    const nowMs = this.#clock.now();
    if (nowMs - this.#memoryReportedMs < MEMORY_EVERY_MS) return;
    this.#memoryReportedMs = nowMs;
    for (const sandbox of this.#queue.lackingMemory(nowMs)) {
      if (!this.#lackingMemory.has(sandbox)) this.#starts.get(sandbox)?.request.onLacksMemory?.(true);
      this.#lackingMemory.add(sandbox);
    }
  }

  #reportPostponed(): void {
    const before = this.#postponed;
    this.#postponed = new Set(this.#queue.postponed(this.#clock.now()));
    for (const sandbox of before)
      if (!this.#postponed.has(sandbox)) this.#starts.get(sandbox)?.request.onBusyCores?.(undefined);
    for (const sandbox of this.#postponed)
      if (!before.has(sandbox)) this.#starts.get(sandbox)?.request.onBusyCores?.(this.#cores);
  }
}
