/**
 * Measures the load of one revision in a data plane between two reports to the leader: the mean number of
 * requests in flight, as a whole number. Each `RevisionDispatch` has one meter.
 *
 * The rounding error of a report is carried over to the next one. So the sum over time is nearly exact, and
 * short requests are neither lost nor counted as a whole interval. The first activity after a pause of
 * `QUIET_MS` is reported as at least 1, so that a revision with rare calls does not count as idle.
 */
const QUIET_MS = 5_000;

export class LoadMeter {
  #inFlight = 0;
  /** The integral of the requests in flight over time, since the last sample. */
  #area = 0;
  #sinceMs: number;
  #startMs: number;
  /** The rounding error of the last sample. */
  #carry = 0;
  /** Whether a request has been in flight since the last sample. */
  #seen = false;
  /** Whether there was a moment without any request since the last sample. */
  #hadGap = true;
  #lastNonZeroMs = Number.NEGATIVE_INFINITY;
  /** The result of the last sample. */
  value = 0;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
    this.#startMs = nowMs;
  }

  set(inFlight: number, nowMs: number): void {
    this.#area += this.#inFlight * (nowMs - this.#sinceMs);
    this.#sinceMs = nowMs;
    this.#inFlight = inFlight;
    if (inFlight > 0) this.#seen = true;
    else this.#hadGap = true;
  }

  /** Ends the interval, and returns its mean load for a report. */
  sample(nowMs: number): number {
    this.set(this.#inFlight, nowMs);
    const span = nowMs - this.#startMs;
    const mean = span > 0 ? this.#area / span : this.#inFlight;
    const exact = mean + this.#carry;
    let value = Math.max(0, Math.floor(exact + 1e-9));
    const isFirst = this.#seen && nowMs - this.#lastNonZeroMs >= QUIET_MS;
    // A load that was rounded up to 1 leaves a negative carry. That must not hide a request that was open
    // throughout the interval, or its sandbox would count as idle.
    if (value === 0 && (isFirst || !this.#hadGap)) value = 1;
    this.#carry = Math.max(-1, exact - value);
    if (value > 0) this.#lastNonZeroMs = nowMs;
    this.#area = 0;
    this.#startMs = nowMs;
    this.#seen = this.#inFlight > 0;
    this.#hadGap = !this.#seen;
    this.value = value;
    return value;
  }

  /** Whether nothing has been in flight since the last sample, and that sample was 0. */
  get idle(): boolean {
    return this.#inFlight === 0 && !this.#seen && this.value === 0;
  }
}
