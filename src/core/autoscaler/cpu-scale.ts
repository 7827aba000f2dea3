/**
 * The scale that a revision needs for its CPU, which the leader applies besides that for its load
 * (cpu-use.ts). A single-threaded server fills one core long before it has the default target of 70 open
 * requests, so the load alone would leave all other cores idle.
 *
 * A revision's scale is its number of sandboxes. The stable window is the period over which the autoscaler
 * averages the load.
 *
 *   BC1  A revision gets a further sandbox when, for several seconds, its sandboxes on average use about one
 *        core, have several requests open, and respond, and if a core is free. One long request, work without
 *        requests and a page load cause none.
 *   BC2  It keeps the sandboxes that its CPU has needed within the stable window. A new leader needs no
 *        history for that.
 */
import { ScaleDownDelay } from './scale-down-delay.ts';

/**
 * The CPU use of a sandbox that counts as one full core (BC1). A server that uses more has threads, and needs
 * no second process.
 */
const ONE_CORE = { least: 0.8, most: 1.5 } as const;
const SEVERAL_REQUESTS = 3;
/**
 * How long the conditions of BC1 must last. Workers report CPU use at intervals, and this covers a whole one.
 */
const LASTING_MS = 5_000;
/**
 * The revision keeps one sandbox for this much CPU (BC2). It is well below `ONE_CORE.least`, so that a
 * removed sandbox is not needed again at once.
 */
const TARGET_CORES = 0.7;

export interface CpuUse {
  /** The cores that all of the revision's sandboxes use together. */
  readonly cores: number;
  readonly ready: number;
  readonly starting: number;
  /** The requests in flight and queued. */
  readonly load: number;
  /** A counter of the requests that have ended. */
  readonly ended: number;
}

export class CpuScale {
  readonly #delay = new ScaleDownDelay();
  /** When the conditions of BC1 began to apply, and the count of ended requests at that time. */
  #since: { readonly atMs: number; readonly ended: number } | undefined;
  /** The last result. */
  scale = 0;

  /**
   * Returns the scale that the CPU use needs.
   * @param windowMs the stable window
   * @param hasFreeCore returns whether a core is free for a further sandbox. It is called only if one is
   * needed
   */
  decide(nowMs: number, use: CpuUse, windowMs: number, hasFreeCore: () => boolean): number {
    const { cores, ready, starting, load } = use;
    const justified = Math.min(Math.ceil(cores / TARGET_CORES), ready + starting, load);
    const wanted = this.#isSaturated(nowMs, use) && hasFreeCore() ? ready + 1 : justified;
    this.scale = this.#delay.apply(nowMs, wanted, windowMs);
    return this.scale;
  }

  /** Whether the conditions of BC1 have lasted long enough for a further sandbox. */
  #isSaturated(nowMs: number, { cores, ready, starting, load, ended }: CpuUse): boolean {
    const isFull = cores / ready >= ONE_CORE.least && cores / ready <= ONE_CORE.most;
    const isSo = isFull && starting === 0 && load >= SEVERAL_REQUESTS * ready;
    const since = isSo ? (this.#since ?? { atMs: nowMs, ended }) : undefined;
    this.#since = since;
    return since !== undefined && nowMs - since.atMs >= LASTING_MS && ended - since.ended >= SEVERAL_REQUESTS;
  }
}
