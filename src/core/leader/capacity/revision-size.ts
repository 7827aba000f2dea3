/**
 * Estimates the real memory that one sandbox of a revision needs. Workers report the use of their sandboxes
 * in heartbeats, and memory.ts passes that to `observe`. Placement and the search for room then read three
 * figures:
 *
 * - The expected size is the room that a start looks for. It is the usual size: that of the largest sandbox,
 *   or a past peak that slowly fades. Before any measurement it is the declared `memory`, or else a guess of
 *   400 MiB.
 * - The known size is the part of it that is measured now or declared. Sandboxes in use stop only for this
 *   part.
 * - The least size is enough to become ready. A function's first sandbox may start with it if nothing else
 *   fits.
 *
 * Nothing is stored, so a new leader learns the sizes again. A new revision inherits the usual size of the
 * one before.
 *
 *   RS1  The usual size rises at once to that of the largest sandbox. It loses half of a peak in ten minutes,
 *        and only while sandboxes run, because the peak may return.
 *   RS2  The least size is the lowest use of a ready sandbox. It fades while none runs, so no old figure
 *        blocks a start for ever.
 *   RS3  If the kernel kills a start on a full host, both sizes rise above the room that it had, because a
 *        start can need more than a ready sandbox. The first kill of a revision that has started before
 *        proves nothing: the kernel kills starts first, whoever filled the host.
 *   RS4  A peak that no sandbox has any more is only a guess. A lasting queue of requests ends it, unless the
 *        kernel has killed a sandbox in the last ten minutes.
 */
import { declaredMiB, unmeasuredMiB, type MemoryKeys, memoryLimitOf } from '../../model/functions/memory.ts';

const HALF_LIFE_MS = 600_000;
/**
 * The most time that one report lets a peak fade (RS1). A longer gap between reports means that no sandbox
 * ran.
 */
const LONGEST_STEP_MS = 10_000;
/**
 * Two reports of every worker arrive within this time. So a larger sandbox on another worker would have been
 * reported.
 */
const RECENT_MS = 7_000;
/** Sizes that differ by less than this factor count as the same. */
export const SIZE_TOLERANCE = 1.25;
/** The next start after a killed one asks for this many times its room (RS3). */
export const GROWTH_AFTER_KILL = 1.5;
/** The kills within this time of the first one form a series. */
const KILL_SERIES_MS = 60_000;

interface Figure {
  readonly mebibytes: number;
  readonly atMs: number;
}

const faded = (mebibytes: number, ageMs: number): number => mebibytes * 2 ** (-ageMs / HALF_LIFE_MS);

/** The sizes of one revision, in MiB. */
export class RevisionSize {
  readonly #keys: MemoryKeys;
  #usualMiB: number | undefined;
  #observedMs = Number.NEGATIVE_INFINITY;
  /** The largest sandbox of the latest reports. */
  #recent: Figure | undefined;
  #least: Figure = { mebibytes: 0, atMs: 0 };
  /** The room that a start needs after the last killed one (RS3). */
  #afterKill: Figure = { mebibytes: 0, atMs: 0 };
  #firstKillMs = Number.NEGATIVE_INFINITY;

  constructor(keys: MemoryKeys) {
    this.#keys = keys;
  }

  /** The usual size (RS1), or undefined if neither this revision nor an earlier one has been measured. */
  get usualMiB(): number | undefined {
    return this.#usualMiB === undefined ? undefined : Math.ceil(this.#usualMiB);
  }

  /**
   * Returns the room that placement looks for.
   * @param isFirst the revision has no sandbox. With `clone`, the first one also needs the template from
   *   which it is forked, and the least size includes that
   */
  expectedMiB(isFirst: boolean): number {
    const sizeMiB = Math.max(this.usualMiB ?? unmeasuredMiB(this.#keys), isFirst ? this.#least.mebibytes : 0);
    return Math.min(sizeMiB, memoryLimitOf(this.#keys));
  }

  /** The part of the expected size that is measured or declared, and no guess (RS4). */
  knownMiB(isFirst: boolean, nowMs: number): number {
    const expectedMiB = this.expectedMiB(isFirst);
    const knownMiB = Math.max(this.#recent?.mebibytes ?? declaredMiB(this.#keys) ?? 0, this.leastMiB(nowMs));
    return expectedMiB <= SIZE_TOLERANCE * knownMiB ? expectedMiB : knownMiB;
  }

  /** Lowers the usual size to the present one (RS4). Call this when requests have queued for a while. */
  forgetPeak(nowMs: number): void {
    if (this.#recent === undefined || this.#usualMiB === undefined) return;
    if (nowMs - this.#firstKillMs < HALF_LIFE_MS) return;
    this.#usualMiB = Math.min(this.#usualMiB, this.#recent.mebibytes);
  }

  /** Returns the least size (RS2, RS3), or 0 if it is not known. */
  leastMiB(nowMs: number): number {
    const figures = [this.#least, this.#afterKill];
    return Math.max(...figures.map(({ mebibytes, atMs }) => faded(mebibytes, nowMs - atMs)));
  }

  /**
   * Enters one worker's report.
   * @param largestMiB the use of the revision's largest sandbox there
   * @param leastMiB the lowest use of a ready one. 0: none has completed a start there, so the report can
   *   only raise the size
   */
  observe(largestMiB: number, leastMiB: number, nowMs: number): void {
    if (leastMiB === 0) {
      if (largestMiB <= this.expectedMiB(false)) return;
      this.#usualMiB = largestMiB;
      this.#recent = { mebibytes: largestMiB, atMs: nowMs };
      return;
    }
    const { mebibytes = 0, atMs = nowMs } = this.#recent ?? {};
    if (SIZE_TOLERANCE * largestMiB >= mebibytes || nowMs - atMs > RECENT_MS)
      this.#recent = { mebibytes: largestMiB, atMs: nowMs };
    const excessMiB = Math.max(0, (this.#usualMiB ?? 0) - largestMiB);
    this.#usualMiB = largestMiB + faded(excessMiB, Math.min(LONGEST_STEP_MS, nowMs - this.#observedMs));
    this.#observedMs = nowMs;
    this.#least = { mebibytes: leastMiB, atMs: nowMs };
  }

  /**
   * Undoes the fading of the least size (RS2), so that no start has to be killed to find it again. Call this
   * when the revision gets traffic again.
   */
  renewLeast(nowMs: number): void {
    this.#least = { mebibytes: this.#least.mebibytes, atMs: nowMs };
  }

  /**
   * Takes over the sizes of an earlier revision, unless this one has its own. New code may need less, so the
   * least size is not inherited.
   */
  inherit(last: RevisionSize | undefined): void {
    if (last === undefined) return;
    this.#usualMiB ??= last.#usualMiB;
    this.#recent ??= last.#recent;
  }

  /**
   * Records that the kernel has killed one of the revision's sandboxes on a full host.
   * @returns when this series of kills began, or undefined if it begins with this one
   */
  noteKill(nowMs: number): number | undefined {
    if (nowMs - this.#firstKillMs < KILL_SERIES_MS) return this.#firstKillMs;
    this.#firstKillMs = nowMs;
    return undefined;
  }

  /**
   * Raises the sizes after the kernel has killed a start (RS3).
   * @param roomMiB the memory that its host had left afterwards. It is too high if the kernel has killed
   *   another sandbox too
   */
  onKilledStart(roomMiB: number, nowMs: number): void {
    if (this.noteKill(nowMs) === undefined && this.#least.mebibytes > 0) return;
    const triedMiB = Math.max(this.leastMiB(nowMs), Math.min(2 * this.expectedMiB(true), roomMiB), 1);
    const mebibytes = Math.min(GROWTH_AFTER_KILL * triedMiB, memoryLimitOf(this.#keys));
    this.#afterKill = { mebibytes, atMs: nowMs };
    if (mebibytes > this.expectedMiB(false)) this.#usualMiB = mebibytes;
  }
}
