/**
 * The memory that one sandbox of a revision needs, by the workers' measurements. It is soft state, which a new leader learns again.
 *
 *   RS1  the usual size rises at once to that of the largest sandbox, and falls slowly while sandboxes run;
 *   RS2  the least size is the lowest use of a ready sandbox. It fades while none runs, so no old figure blocks a start for ever;
 *   RS3  if the kernel kills a start on a full host, both sizes rise above the room that it had: a start can need more than a ready
 *        sandbox. The first kill of a revision that has started before proves nothing, because the kernel kills starts first.
 */
import { MEMORY_LIMIT_MIB } from '../../model/function.ts';
import { unmeasuredMiB, type MemoryKeys } from '../../model/memory.ts';

const HALF_LIFE_MS = 600_000;
/** RS1: a longer time between two reports means that no sandbox ran. */
const LONGEST_STEP_MS = 10_000;
/** RS3. */
const GROWTH_AFTER_KILL = 1.5;
/** The kills within this time of the first one form a series. */
const KILL_SERIES_MS = 60_000;

interface Figure {
  readonly mebibytes: number;
  readonly atMs: number;
}

const faded = (mebibytes: number, ageMs: number): number => mebibytes * 2 ** (-ageMs / HALF_LIFE_MS);

export class RevisionSize {
  readonly #keys: MemoryKeys;
  #usualMiB: number | undefined;
  #observedMs = Number.NEGATIVE_INFINITY;
  #least: Figure = { mebibytes: 0, atMs: 0 };
  /** RS3: the room that a start needs after the last killed one. */
  #afterKill: Figure = { mebibytes: 0, atMs: 0 };
  #firstKillMs = Number.NEGATIVE_INFINITY;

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
    const figures = [this.#least, this.#afterKill];
    return Math.max(...figures.map(({ mebibytes, atMs }) => faded(mebibytes, nowMs - atMs)));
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

  /** The kernel has killed one of its sandboxes on a full host. @returns when the series began; undefined: with this kill */
  noteKill(nowMs: number): number | undefined {
    if (nowMs - this.#firstKillMs < KILL_SERIES_MS) return this.#firstKillMs;
    this.#firstKillMs = nowMs;
    return undefined;
  }

  /** RS3. @param roomMiB of that host, afterwards. It is too high if the kernel has killed another sandbox too */
  onKilledStart(roomMiB: number, nowMs: number): void {
    if (this.noteKill(nowMs) === undefined && this.#least.mebibytes > 0) return;
    const triedMiB = Math.max(this.leastMiB(nowMs), Math.min(2 * this.expectedMiB(true), roomMiB), 1);
    const mebibytes = Math.min(GROWTH_AFTER_KILL * triedMiB, this.#keys.memoryLimitMiB ?? MEMORY_LIMIT_MIB);
    this.#afterKill = { mebibytes, atMs: nowMs };
    if (mebibytes > this.expectedMiB(false)) this.#usualMiB = mebibytes;
  }
}
