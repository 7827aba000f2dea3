/**
 * The timeout of a start, without the time in which its processes wait for a processor. That wait is the
 * second field of a thread's `schedstat`
 * (https://docs.kernel.org/scheduler/sched-stats.html#proc-pid-schedstat). On a system without that file, all
 * time counts.
 */
import { limits } from '../../../lib/limits.ts';
import { textOf } from '../../../os/kernel-files.ts';
import type { Clock, Timer } from '../../../ports/system.ts';
import { threadsBelow } from '../inspection/runnable.ts';

/** The wait of a process is lost at its exit, as in a script that runs one command after another. */
const READ_EVERY_MS = 500;
const REPORT_EVERY_MS = 5_000;
const NANOS_PER_MS = 1_000_000;

interface TimedStart {
  readonly limitMs: number;
  /** Undefined: it has no process yet. */
  readonly pid: () => number | undefined;
  /** The deadline has moved by a few seconds. */
  readonly onDelayed: (() => void) | undefined;
  readonly onLate: () => void;
  /** Its volumes are prepared before it has a process, and that time does not count either. */
  readonly hasVolumes?: boolean;
}

export class StartTimer {
  readonly limitMs: number;
  readonly #clock: Clock;
  readonly #start: TimedStart;
  readonly #createdMs: number;
  /** By thread: how long the start had waited before that thread began. */
  #offsets: ReadonlyMap<string, number> = new Map();
  #waitedMs = 0;
  #preparedMs = 0;
  #reportedMs = 0;
  #timer: Timer;

  constructor(clock: Clock, start: TimedStart) {
    this.limitMs = start.limitMs;
    this.#clock = clock;
    this.#start = start;
    this.#createdMs = clock.now();
    this.#timer = clock.after(Math.min(READ_EVERY_MS, start.limitMs), () => this.#check());
  }

  /** The time from which its limit counts. It moves with each wait. */
  get beganMs(): number {
    return this.#createdMs + this.#preparedMs + this.#waitedMs;
  }

  /** It has waited for so long that further waits count. */
  get isStarved(): boolean {
    return this.#waitedMs >= limits.processorWaitMs;
  }

  cancel(): void {
    this.#timer.cancel();
  }

  #check(): void {
    const nowMs = this.#clock.now();
    if (this.#start.hasVolumes === true && this.#start.pid() === undefined)
      this.#preparedMs = Math.min(nowMs - this.#createdMs, limits.volumePreparationMs);
    // A stem cell may have waited before this start.
    this.#waitedMs = Math.min(this.#readWaitMs(), nowMs - this.#createdMs, limits.processorWaitMs);
    const leftMs = this.beganMs + this.limitMs - nowMs;
    // A program that listens outlives this limit (first-response.ts), so the readings continue.
    this.#timer = this.#clock.after(leftMs > 0 ? Math.min(READ_EVERY_MS, leftMs) : READ_EVERY_MS, () =>
      this.#check(),
    );
    if (leftMs <= 0) return this.#start.onLate();
    const delayMs = this.beganMs - this.#createdMs;
    if (delayMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = delayMs;
    this.#start.onDelayed?.();
  }

  /** @returns the wait of the thread that is furthest behind */
  #readWaitMs(): number {
    const pid = this.#start.pid();
    const offsets = new Map<string, number>();
    let longestMs = this.#waitedMs;
    for (const thread of pid === undefined ? [] : threadsBelow(pid)) {
      const waitMs = Number(textOf(`${thread}/schedstat`).split(' ')[1] ?? 0) / NANOS_PER_MS;
      const offsetMs = this.#offsets.get(thread) ?? this.#waitedMs;
      offsets.set(thread, offsetMs);
      longestMs = Math.max(longestMs, offsetMs + waitMs);
    }
    this.#offsets = offsets;
    return longestMs;
  }
}
