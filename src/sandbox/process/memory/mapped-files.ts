/**
 * The files that one jail has mapped while it is busy. The kernel counts them as a cache, but each request
 * may read them again.
 */

/** Between two looks. The timers of an idle server use less. */
const BUSY_CPU_MS = 3;
/** With one look a second, as long as a sandbox stays warm with the short grace period. */
const BUSY_LOOKS = 90;

export class MappedFiles {
  mebibytes = 0;
  readonly #count: () => number;
  #usedCpuMs: number | undefined;
  #idleLooks = 0;

  /** @param count the MiB that are mapped and in memory */
  constructor(count: () => number) {
    this.#count = count;
  }

  /** @param usedCpuMs the counter of its CPU time */
  look(usedCpuMs: number): void {
    const isBusy = usedCpuMs - (this.#usedCpuMs ?? usedCpuMs) >= BUSY_CPU_MS;
    this.#usedCpuMs = usedCpuMs;
    this.#idleLooks = isBusy ? 0 : this.#idleLooks + 1;
    if (isBusy) this.mebibytes = this.#count();
    else if (this.#idleLooks >= BUSY_LOOKS) this.mebibytes = 0;
  }
}
