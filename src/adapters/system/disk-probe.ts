/** Times the tests of a disk. The simulator runs it too, with its own clock and disk. */
import { limits } from '../../lib/limits.ts';
import type { DiskState, DiskTest } from '../../os/disk.ts';
import type { DiskProbe } from '../../ports/disk-probe.ts';
import type { Clock, Timer } from '../../ports/system.ts';

/** The wait is counted in steps, so that a pause of this process is only one of them. */
const STEP_MS = 250;

export class TimedDiskProbe implements DiskProbe {
  sinceMs: number = Number.POSITIVE_INFINITY;
  isSlow = false;
  /** The result of the last test. */
  state: DiskState | undefined;
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #test: DiskTest;
  #isRunning = false;
  #beganMs = Number.NEGATIVE_INFINITY;
  #waitedMs = 0;
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, 'now' | 'after'>, test: DiskTest) {
    this.#clock = clock;
    this.#test = test;
  }

  get hasFailed(): boolean {
    return this.state?.failure !== undefined;
  }

  test(everyMs: number): void {
    const nowMs = this.#clock.now();
    if (this.#isRunning || nowMs - this.#beganMs < everyMs) return;
    this.#isRunning = true;
    this.sinceMs = Math.min(this.sinceMs, nowMs);
    this.#beganMs = nowMs;
    this.#waitedMs = 0;
    this.#wait();
    void this.#test().then((state) => this.#end(state));
  }

  #wait(): void {
    this.#timer = this.#clock.after(STEP_MS, () => {
      this.#waitedMs += STEP_MS;
      if (this.#waitedMs < limits.slowDiskMs) this.#wait();
      else this.isSlow = true;
    });
  }

  #end(state: DiskState | undefined): void {
    this.#timer?.cancel();
    this.#isRunning = false;
    this.state = state;
    if (!this.hasFailed) this.sinceMs = Number.POSITIVE_INFINITY;
    this.isSlow = this.#waitedMs >= limits.slowDiskMs;
    // A recovery shows at once.
    if (this.isSlow) this.test(0);
  }
}
