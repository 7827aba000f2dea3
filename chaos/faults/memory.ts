/** How much the memory of processes grows while something large passes. */
import { memoryOf } from '../proc.ts';

const LOOK_MS = 100;
/** Allowed growth of one process: buffers, and garbage that is not collected yet. */
const GROWTH_MIB = 192;

export class Memory {
  /** The largest growth of any process. */
  grownMiB = 0;
  readonly #first: ReadonlyMap<number, number>;
  readonly #timer: NodeJS.Timeout;

  constructor(pids: readonly number[]) {
    this.#first = new Map(pids.map((pid) => [pid, memoryOf(pid)]));
    this.#timer = setInterval(() => this.#look(), LOOK_MS);
  }

  #look(): void {
    for (const [pid, first] of this.#first) this.grownMiB = Math.max(this.grownMiB, memoryOf(pid) - first);
  }

  stop(): void {
    this.#look();
    clearInterval(this.#timer);
  }

  /** @throws Error when a process grew by more than that */
  demandFlat(): void {
    if (this.grownMiB > GROWTH_MIB)
      throw new Error(`a process on the request path grew by ${this.grownMiB} MiB`);
  }
}
