/**
 * The memory that one sandbox of a revision needs, by the workers' measurements. It is soft state, which a new leader learns again.
 *
 *   RS1  the usual size rises at once to that of the largest sandbox, and falls slowly while sandboxes run;
 *   RS2  the least size is the lowest use of a ready sandbox. It fades while none runs, so no old figure blocks a start for ever.
 */
import { MEMORY_LIMIT_MIB } from '../../model/function.ts';
import { unmeasuredMiB, type MemoryKeys } from '../../model/memory.ts';

const HALF_LIFE_MS = 600_000;
/** RS1: a longer time between two reports means that no sandbox ran. */
const LONGEST_STEP_MS = 10_000;

const faded = (mebibytes: number, ageMs: number): number => mebibytes * 2 ** (-ageMs / HALF_LIFE_MS);

export class RevisionSize {
  readonly #keys: MemoryKeys;
  #usualMiB: number | undefined;
  #observedMs = Number.NEGATIVE_INFINITY;
  #least = { mebibytes: 0, atMs: 0 };

  constructor(keys: MemoryKeys) {
    this.#keys = keys;
  }

  /** Undefined: neither this revision nor an earlier one has been measured. */
  get usualMiB(): number | undefined {
    return this.#usualMiB === undefined ? undefined : Math.ceil(this.#usualMiB);
  }

  /** The room that placement looks for. @param isFirst a first clone also loads its template, which the least size includes */
  expectedMiB(isFirst: boolean): number {
    const sizeMiB = Math.max(this.usualMiB ?? unmeasuredMiB(this.#keys), isFirst ? this.#least.mebibytes : 0);
    return Math.min(sizeMiB, this.#keys.memoryLimitMiB ?? MEMORY_LIMIT_MIB);
  }

  /** RS2. 0: it is not known. */
  leastMiB(nowMs: number): number {
    return faded(this.#least.mebibytes, nowMs - this.#least.atMs);
  }

  /** One worker's report. @param leastMiB 0: none of its sandboxes has completed a start there */
  observe(largestMiB: number, leastMiB: number, nowMs: number): void {
    if (leastMiB === 0) {
      if (largestMiB > this.expectedMiB(false)) this.#usualMiB = largestMiB;
      return;
    }
    const excessMiB = Math.max(0, (this.#usualMiB ?? 0) - largestMiB);
    this.#usualMiB = largestMiB + faded(excessMiB, Math.min(LONGEST_STEP_MS, nowMs - this.#observedMs));
    this.#observedMs = nowMs;
    this.#least = { mebibytes: leastMiB, atMs: nowMs };
  }

  /** New code may need less, so the least size is not inherited. */
  inherit(usualMiB: number | undefined): void {
    this.#usualMiB ??= usualMiB;
  }

  /** The kernel has killed a start on a full host, so the next one waits for twice the room. @param roomMiB of that host, afterwards */
  onKilledStart(roomMiB: number, nowMs: number): void {
    const triedMiB = Math.max(this.leastMiB(nowMs), Math.min(this.expectedMiB(true), roomMiB), 1);
    const mebibytes = Math.min(2 * triedMiB, this.#keys.memoryLimitMiB ?? MEMORY_LIMIT_MIB);
    this.#least = { mebibytes, atMs: nowMs };
  }
}
