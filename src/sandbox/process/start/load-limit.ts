/**
 * How long a program may load behind its open port. One whose workers crash and are restarted is not loading,
 * and gets less time.
 */
import { limits } from '../../../lib/limits.ts';
import { childrenOf } from '../inspection/proc.ts';

const CRASHING_MS = 45_000;
/** A start timeout is often chosen for the opening of the port, and leaves no time for the load. */
const OVERRUN_MS = 60_000;
const MIN_CRASHES = 3;

export class LoadLimit {
  readonly #loadingMs: number;
  readonly #crashingMs: number;
  #pids: readonly number[] = [];
  #crashes = 0;

  /** @param isStrict it is a trial, and the function has set the timeout */
  constructor(startTimeoutMs: number, isStrict: boolean) {
    const longestMs = Math.max(startTimeoutMs, limits.loadMs);
    this.#loadingMs = isStrict ? Math.min(longestMs, startTimeoutMs + OVERRUN_MS) : longestMs;
    this.#crashingMs = isStrict ? startTimeoutMs : Math.max(startTimeoutMs, CRASHING_MS);
  }

  /** From the program's start. */
  get limitMs(): number {
    return this.#crashes >= MIN_CRASHES ? this.#crashingMs : this.#loadingMs;
  }

  observe(first: number | undefined): void {
    const pids = first === undefined ? [] : treeOf(first);
    if (this.#pids.some((pid) => !pids.includes(pid))) this.#crashes++;
    this.#pids = pids;
  }
}

const treeOf = (pid: number): number[] => [pid, ...childrenOf(pid).flatMap(treeOf)];
