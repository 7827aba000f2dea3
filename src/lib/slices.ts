/**
 * Spreads a pass over a large table across turns, in code that has no turn loop. The table may change during
 * a pause.
 */
import { sleep } from './waiting.ts';

export const SLICE_ROWS = 256;

type Timers = Parameters<typeof sleep>[0];

export class Slices {
  readonly #clock: Timers;
  #rows = 0;

  constructor(clock: Timers) {
    this.#clock = clock;
  }

  /** Counts one row. @returns true: the slice is full, so the caller must pause */
  count(): boolean {
    return ++this.#rows % SLICE_ROWS === 0;
  }

  pause(): Promise<void> {
    return sleep(this.#clock, 0);
  }
}
