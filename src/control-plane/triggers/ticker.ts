/**
 * Advances all running schedules of a leader with one timer, for triggers.ts. They wait in a heap by the
 * wall-clock time of their next step, and a limited number step at once. If the clock is set back by more
 * than a second, all become due again. Without schedules, no timer runs.
 */
import { Heap } from '../../core/calls/heap.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock } from '../../ports/system.ts';
import { Alarm } from '../loop/alarm.ts';
import type { RunningSchedule } from './schedule.ts';

/**
 * The longest sleep. Timers follow the monotonic clock, so a change of the wall clock is noticed only by
 * reading it.
 */
const CLOCK_CHECK_MS = 1_000;

export class Ticker {
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  /** The monotonic time at which this leader began. */
  readonly #sinceMs: number;
  #waiting = newHeap();
  #active = 0;
  /** The offset of the wall clock from the monotonic one, at the last check. */
  #offsetMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = clock.now();
    this.#alarm = new Alarm(clock, () => this.#run());
  }

  add(schedule: RunningSchedule): void {
    // It is due at 0 instead of now, because the clock may be set back before the first check.
    schedule.dueMs = 0;
    this.#waiting.add(schedule);
    this.#alarm.set(this.#clock.now());
  }

  delete(schedule: RunningSchedule): void {
    this.#waiting.delete(schedule);
  }

  stop(): void {
    this.#alarm.stop();
    this.#waiting = newHeap();
  }

  #run(): void {
    const [nowMs, wallMs] = [this.#clock.now(), this.#clock.wall()];
    const isSetBack = wallMs - nowMs < this.#offsetMs - CLOCK_CHECK_MS;
    this.#offsetMs = wallMs - nowMs;
    if (isSetBack) {
      const { items } = this.#waiting;
      this.#waiting = newHeap();
      for (const schedule of items) this.add(schedule);
    }
    while (this.#active < limits.ticksAtOnce) {
      const schedule = this.#waiting.first;
      if (schedule === undefined) return;
      if (schedule.dueMs > wallMs)
        return this.#alarm.set(nowMs + Math.min(schedule.dueMs - wallMs, CLOCK_CHECK_MS));
      this.#waiting.delete(schedule);
      void this.#advance(schedule);
    }
  }

  async #advance(schedule: RunningSchedule): Promise<void> {
    const offsetMs = this.#offsetMs;
    this.#active++;
    const step = schedule.advance(this.#sinceMs + offsetMs);
    schedule.advancing = step;
    const dueMs = await step;
    this.#active--;
    // The clock may have been set back during the step.
    schedule.dueMs = this.#offsetMs < offsetMs - CLOCK_CHECK_MS ? this.#clock.wall() : dueMs;
    if (!schedule.isStopped) this.#waiting.add(schedule);
    // The next step goes through a timer, so that a long catch-up does not delay the leader's other work.
    this.#alarm.set(this.#clock.now());
  }
}

const newHeap = (): Heap<RunningSchedule> => new Heap((a, b) => a.dueMs < b.dueMs);
