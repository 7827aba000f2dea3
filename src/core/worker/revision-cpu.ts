/**
 * Estimates whether the serving sandboxes of one revision use all the CPU that they can get on this worker.
 * The revision is then saturated, and start-queue.ts may delay further sandboxes, which would only take CPU
 * from these. Each sample counts the runnable threads of one sandbox, and the sandboxes take turns.
 */
import type { SandboxId } from '../../lib/ids.ts';

const MAX_SAMPLES = 16;
/**
 * A revision is saturated only if at least this share of the samples finds a sandbox that computes. With
 * fewer, one long computation uses the cores while the other requests only wait, and further sandboxes help
 * those.
 */
const COMPUTING_SHARE = 0.6;
/**
 * Below this many sandboxes for each core, a saturated revision may still grow, so that cheap requests get
 * sandboxes of their own beside expensive ones.
 */
export const FEW_SANDBOXES_PER_CORE = 8;

export class RevisionCpu {
  /** The revision's serving sandboxes, in the order of their last samples. */
  readonly sandboxes: Set<SandboxId> = new Set();
  readonly #cores: number;
  #samples: number[] = [];
  #saturatedSinceMs: number | undefined = undefined;

  constructor(cores: number) {
    this.#cores = cores;
  }

  /** Since when the revision has been saturated, or undefined if a further sandbox could get CPU. */
  get saturatedSinceMs(): number | undefined {
    return this.#saturatedSinceMs;
  }

  /** Whether the revision has so few sandboxes that it may grow even while it is saturated. */
  get isSmall(): boolean {
    return this.sandboxes.size < FEW_SANDBOXES_PER_CORE * this.#cores;
  }

  /**
   * Samples the sandbox whose turn it is.
   * @param threadsOf counts the threads of a sandbox that use a core or wait for one
   */
  sample(threadsOf: (sandbox: SandboxId) => number, nowMs: number): void {
    const [sandbox] = this.sandboxes;
    if (sandbox === undefined) return;
    this.sandboxes.delete(sandbox);
    this.sandboxes.add(sandbox);
    if (this.#samples.push(Math.min(this.#cores, threadsOf(sandbox))) > MAX_SAMPLES) this.#samples.shift();
    this.#saturatedSinceMs = this.#isSaturated() ? (this.#saturatedSinceMs ?? nowMs) : undefined;
  }

  /** Call this when the sampling ends. */
  forgetSamples(): void {
    this.#samples = [];
    this.#saturatedSinceMs = undefined;
  }

  #isSaturated(): boolean {
    const { length } = this.#samples;
    const computing = this.#samples.filter((threads) => threads > 0);
    const meanThreads = computing.reduce((sum, threads) => sum + threads, 0) / length;
    return computing.length >= COMPUTING_SHARE * length && meanThreads * this.sandboxes.size >= this.#cores;
  }
}
