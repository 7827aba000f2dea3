/** Holds starts back until the worker's queue (core/worker/start-queue.ts) admits them, and samples the running ones for it. */
import { StartQueue } from '../../core/worker/start-queue.ts';
import type { SandboxId } from '../../lib/ids.ts';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import type { Clock } from '../../ports/system.ts';
import { hostCores } from '../../os/host-cores.ts';
import { isRunnable } from './runnable.ts';

/** Only while starts are queued. */
const SAMPLE_EVERY_MS = 50;
/** Well below the 30 s for which a leader waits for a trial's next report. */
const REPORT_EVERY_MS = 5_000;

type Request = Pick<StartRequest, 'sandbox' | 'name' | 'number' | 'onQueued'>;

interface Start {
  /** Undefined: it has no process yet. */
  readonly pid: () => number | undefined;
  readonly begin: () => void;
  reports?: NodeJS.Timeout;
}

export class StartGate {
  readonly #clock: Clock;
  readonly #queue = new StartQueue(hostCores());
  readonly #starts = new Map<SandboxId, Start>();
  #isSamplePlanned = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hasSpareCore(): boolean {
    return this.#queue.hasSpareCore();
  }

  /**
   * Resolves when the start may begin, and never after {@link leave}.
   * @returns its milliseconds in the queue; 0: it was not queued
   */
  async enter(request: Request, pid: Start['pid']): Promise<number> {
    const { sandbox, onQueued } = request;
    const queuedMs = this.#clock.now();
    const admitted = new Promise<void>((begin) => this.#starts.set(sandbox, { pid, begin }));
    this.#queue.add(request);
    if (this.#admit().includes(sandbox)) return 0;
    const start = this.#starts.get(sandbox);
    if (start !== undefined && onQueued !== undefined) start.reports = setInterval(onQueued, REPORT_EVERY_MS);
    onQueued?.();
    await admitted;
    clearInterval(start?.reports);
    onQueued?.();
    return this.#clock.now() - queuedMs;
  }

  /** The start is over, whether or not it has begun. */
  leave(request: Request): void {
    const { sandbox } = request;
    clearInterval(this.#starts.get(sandbox)?.reports);
    this.#starts.delete(sandbox);
    this.#queue.remove(request);
    this.#admit();
  }

  #admit(): readonly SandboxId[] {
    const admitted = this.#queue.admit(this.#clock.now());
    for (const sandbox of admitted) this.#starts.get(sandbox)?.begin();
    if (!this.#queue.isEmpty && !this.#isSamplePlanned) {
      this.#isSamplePlanned = true;
      setTimeout(() => this.#sample(), SAMPLE_EVERY_MS);
    }
    return admitted;
  }

  #sample(): void {
    this.#isSamplePlanned = false;
    for (const sandbox of this.#queue.toSample) {
      const pid = this.#starts.get(sandbox)?.pid();
      this.#queue.onSample(sandbox, pid === undefined || isRunnable(pid));
    }
    this.#admit();
  }
}
