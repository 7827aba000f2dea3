/**
 * A timeline of a run for its report: throughput and errors in bins, leaders, and faults. Times are
 * milliseconds since the chronicle began, by one monotonic clock.
 */
export interface LeaderSpan {
  readonly id: string;
  readonly term: number;
  readonly fromMs: number;
  /** When the next leader began, or the chronicle was closed. */
  readonly toMs: number;
}

export interface FaultBand {
  readonly kind: string;
  readonly target: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** Evidence that it happened. */
  readonly proof: string;
}

export interface Timeline {
  readonly binMs: number;
  readonly endMs: number;
  /** Requests that ended in each bin. */
  readonly served: readonly number[];
  readonly failed: readonly number[];
  /** Highest latency in each bin, counted from when the request was due. */
  readonly worstMs: readonly number[];
  readonly leaders: readonly LeaderSpan[];
  readonly faults: readonly FaultBand[];
}

const BIN_MS = 100;

interface Bin {
  served: number;
  failed: number;
  worstMs: number;
}

export class Chronicle {
  readonly faults: FaultBand[] = [];
  readonly #beganMs: number = performance.now();
  readonly #beganWallMs: number = Date.now();
  readonly #bins: Bin[] = [];
  readonly #leaders: { id: string; term: number; fromMs: number }[] = [];

  now(): number {
    return performance.now() - this.#beganMs;
  }

  /** Converts a time of this process' `performance.now()`. */
  at(monotonicMs: number): number {
    return monotonicMs - this.#beganMs;
  }

  /** Converts a wall-clock time that another process of this machine wrote. */
  atWall(wallMs: number): number {
    return wallMs - this.#beganWallMs;
  }

  ended(atMs: number, isServed: boolean, tookMs: number): void {
    const at = Math.max(0, Math.floor(atMs / BIN_MS));
    while (this.#bins.length <= at) this.#bins.push({ served: 0, failed: 0, worstMs: 0 });
    const bin = this.#bins[at];
    if (bin === undefined) return;
    if (isServed) bin.served++;
    else bin.failed++;
    bin.worstMs = Math.max(bin.worstMs, Math.round(tookMs * 10) / 10);
  }

  /** Records a leader, in any order; each term once. */
  led(id: string, term: number, atMs: number): void {
    if (this.#leaders.some((leader) => leader.term === term)) return;
    this.#leaders.push({ id, term, fromMs: Math.max(0, atMs) });
    this.#leaders.sort((a, b) => a.term - b.term);
  }

  /** The first leader of a higher term, and when it began. */
  leaderAfter(
    term: number,
  ): { readonly id: string; readonly term: number; readonly fromMs: number } | undefined {
    return this.#leaders.find((leader) => leader.term > term);
  }

  /** The leader of the highest term; term 0: there was none. */
  get leader(): Omit<LeaderSpan, 'toMs'> {
    return this.#leaders.at(-1) ?? { id: '', term: 0, fromMs: 0 };
  }

  get leaderChanges(): number {
    return Math.max(0, this.#leaders.length - 1);
  }

  /** Records a fault from now until the returned function is called with evidence of it. */
  fault(kind: string, target: string): (proof: string) => void {
    const fromMs = this.now();
    return (proof) => {
      this.faults.push({ kind, target, fromMs: Math.round(fromMs), toMs: Math.round(this.now()), proof });
    };
  }

  timeline(): Timeline {
    const endMs = Math.round(this.now());
    return {
      binMs: BIN_MS,
      endMs,
      served: this.#bins.map(({ served }) => served),
      failed: this.#bins.map(({ failed }) => failed),
      worstMs: this.#bins.map(({ worstMs }) => worstMs),
      leaders: this.#leaders.map(({ id, term, fromMs }, i) => ({
        id,
        term,
        fromMs: Math.round(fromMs),
        toMs: Math.round(this.#leaders[i + 1]?.fromMs ?? endMs),
      })),
      faults: this.faults,
    };
  }
}
