/**
 * Finds out whether a revision's queue mixes cheap requests with expensive ones, for revision-dispatch.ts. On
 * busy cores, only cheap requests gain from further sandboxes, so the leader needs this
 * (leader/scaling/cpu-use.ts). The cost of a request is the time for which it holds its slot, which is room
 * in a sandbox.
 *
 * The typical cost is the median by time: requests of at least this cost hold the slots half of the time. So
 * one outlier among many requests makes none of them cheap, and a few uploads among many pages do.
 */

/** A request is cheap if the typical one costs this many times as much. */
const CHEAP_FACTOR = 8;
const WINDOW_MS = 30_000;
const MAX_SAMPLES = 512;

interface Sample {
  readonly sentMs: number;
  readonly endedMs: number;
}

export class RequestMix {
  /** The percentage of cheap requests at the last review. Undefined: none had lately ended. */
  cheapPct: number | undefined = undefined;
  /** The latest requests that have ended, the oldest first. */
  #samples: Sample[] = [];

  /** Call this when a request frees its slot while others are queued. */
  add(sentMs: number, nowMs: number): void {
    if (this.#samples.push({ sentMs, endedMs: nowMs }) > MAX_SAMPLES) this.#samples.shift();
  }

  /**
   * Updates `cheapPct`. Call this for each periodic report.
   * @param open the requests in flight, which may be the only expensive ones
   */
  review(open: Iterable<{ readonly sentMs: number }>, nowMs: number): void {
    const ended = (this.#samples = this.#samples.filter(({ endedMs }) => nowMs - endedMs < WINDOW_MS));
    this.cheapPct = undefined;
    if (ended[0] === undefined) return;
    const running = Array.from(open, ({ sentMs }) => ({ sentMs, endedMs: nowMs }));
    const typicalMs = typicalCostMs([...ended, ...running], ended[0].endedMs);
    const cheap = ended.filter((one) => CHEAP_FACTOR * costOf(one) < typicalMs);
    this.cheapPct = Math.round((100 * cheap.length) / ended.length);
  }
}

const costOf = ({ sentMs, endedMs }: Sample): number => endedMs - sentMs;

/** Only the time after `fromMs` is weighed, or one old stream would outweigh all requests. */
function typicalCostMs(samples: readonly Sample[], fromMs: number): number {
  const weightOf = ({ sentMs, endedMs }: Sample): number => endedMs - Math.max(sentMs, fromMs);
  let leftMs = samples.reduce((sum, one) => sum + weightOf(one), 0) / 2;
  for (const one of samples.toSorted((a, b) => costOf(b) - costOf(a)))
    if ((leftMs -= weightOf(one)) <= 0) return costOf(one);
  return 0;
}
