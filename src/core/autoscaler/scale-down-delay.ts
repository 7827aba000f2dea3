/**
 * Delays a scale-down, for revision-scaler.ts and cpu-scale.ts. The result is the highest scale that was
 * wanted within the delay, so a lower one applies once it has been wanted for the whole delay, or a little
 * later. A step is one such earlier scale.
 */
import { limits } from '../../lib/limits.ts';

interface Step {
  /** When this scale was last wanted. */
  atMs: number;
  /** When the step was created. */
  readonly sinceMs: number;
  readonly desired: number;
}

export class ScaleDownDelay {
  /**
   * The steps, in falling order. One that is not above a later one can never decide again, and is dropped.
   */
  #steps: Step[] = [];

  /** Records the desired scale, and returns the scale to keep. */
  apply(nowMs: number, desired: number, delayMs: number): number {
    if (delayMs === 0) {
      this.#steps.length = 0;
      return desired;
    }
    const steps = this.#steps;
    for (let last = steps.at(-1); last !== undefined && last.desired <= desired; last = steps.at(-1))
      steps.pop();
    const last = steps.at(-1);
    // To bound the number of steps, a lower scale that follows soon after the last step gets none of its own.
    // It prolongs that higher step instead, so a scale-down may come later, but never earlier.
    if (last !== undefined && nowMs - last.sinceMs < delayMs / limits.delaySteps) last.atMs = nowMs;
    else steps.push({ atMs: nowMs, sinceMs: nowMs, desired });
    let expired = 0;
    while (expired < steps.length - 1 && nowMs - (steps[expired]?.atMs ?? 0) >= delayMs) expired++;
    if (expired > 0) steps.splice(0, expired);
    return Math.max(desired, steps[0]?.desired ?? 0);
  }

  /** Returns when the highest step expires, if no other scale is wanted before. */
  untilMs(delayMs: number): number {
    return (this.#steps[0]?.atMs ?? 0) + delayMs;
  }

  /**
   * Returns until when the result stays the same, if this scale stays wanted. It is 0 while that scale is
   * still being merged into a higher step.
   */
  steadyUntilMs(desired: number, delayMs: number): number {
    if ((this.#steps.at(-1)?.desired ?? desired) !== desired) return 0;
    return this.#steps.length > 1 ? this.untilMs(delayMs) : Number.POSITIVE_INFINITY;
  }

  copy(): ScaleDownDelay {
    const copy = new ScaleDownDelay();
    copy.#steps = this.#steps.map((step) => ({ ...step }));
    return copy;
  }

  /** Whether the delay is over, so that no step is above this scale. */
  isOver(scale: number): boolean {
    return (this.#steps[0]?.desired ?? 0) <= scale;
  }
}
