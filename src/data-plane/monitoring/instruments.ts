/**
 * The counters and histograms of a data plane's metrics (metrics.ts), each with at most one label. They are
 * updated for every request, so an update of an existing series allocates nothing. They render themselves in
 * Prometheus' text format.
 */
import { LATENCY_BOUNDS_MS } from '../../core/metrics/revision-totals.ts';
import { byLabel, family, histogramSamples } from '../../lib/exposition.ts';

const BOUNDS_SECONDS = [0.5, ...LATENCY_BOUNDS_MS].map((ms) => ms / 1_000);

export class Counter {
  readonly #counts: Map<string, number>;

  /**
   * @param labelValues are exported as 0 from the start. Prometheus' `increase()` would otherwise miss their
   * first counts.
   */
  constructor(labelValues: readonly string[] = []) {
    this.#counts = new Map(labelValues.map((value) => [value, 0]));
  }

  inc(labelValue = ''): void {
    this.#counts.set(labelValue, (this.#counts.get(labelValue) ?? 0) + 1);
  }

  render(name: string, help: string, label?: string): string {
    const samples = label === undefined ? (this.#counts.get('') ?? 0) : byLabel(label, this.#counts);
    return family(name, 'counter', help, samples);
  }
}

class Buckets {
  readonly counts = new Float64Array(BOUNDS_SECONDS.length + 1);
  sum = 0;
}

export class SecondsHistogram {
  readonly #series = new Map<string, Buckets>();

  /** @param labelValues are exported from the start, as for a counter */
  constructor(labelValues: readonly string[] = []) {
    for (const value of labelValues) this.#of(value);
  }

  observe(seconds: number, labelValue = ''): void {
    const series = this.#of(labelValue);
    let at = 0;
    while (seconds > (BOUNDS_SECONDS[at] ?? Number.POSITIVE_INFINITY)) at++;
    series.counts[at] = (series.counts[at] ?? 0) + 1;
    series.sum += seconds;
  }

  render(name: string, help: string, label?: string): string {
    const series = label === undefined ? [['', this.#of('')] as const] : [...this.#series];
    const samples = series.flatMap(([labelValue, { counts, sum }]) =>
      histogramSamples(label === undefined ? {} : { [label]: labelValue }, BOUNDS_SECONDS, counts, sum),
    );
    return family(name, 'histogram', help, samples);
  }

  #of(labelValue: string): Buckets {
    return this.#series.getOrInsertComputed(labelValue, () => new Buckets());
  }
}
