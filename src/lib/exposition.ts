/**
 * Renders all metrics, in Prometheus' text format
 * (https://prometheus.io/docs/instrumenting/exposition_formats/).
 *
 * `npm run docs` generates docs/reference/metrics.md from the names, types, labels and help texts that the
 * processes export. A doc comment above the line with a metric's name replaces its help text on that page,
 * and its tag `@alert` gives a condition to alert on. A new file with metrics must be listed in
 * test/unit/docs/exported-metrics.ts.
 */

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/**
 * The `function` label of the series that sums up the revisions beyond `limits.revisionSeries`. No function
 * can have this name.
 */
export const OTHER_FUNCTIONS = '(other)';

export type Labels = Readonly<Record<string, string | number>>;
export type Sample = readonly [labels: Labels, value: number, suffix?: string];
/** A number is one sample without labels. */
export type Samples = number | readonly Sample[];
export type MetricType = 'counter' | 'gauge' | 'histogram';

export function family(name: string, type: MetricType, help: string, samples: Samples): string {
  let text = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  const all: readonly Sample[] = typeof samples === 'number' ? [[{}, samples]] : samples;
  for (const [labels, value, suffix = ''] of all) {
    const pairs = Object.entries(labels).map(([label, given]) => `${label}="${escaped(`${given}`)}"`);
    text += `${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${numberText(value)}\n`;
  }
  return text;
}

const escaped = (text: string): string => text.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');

const numberText = (value: number): string =>
  Math.abs(value) === Number.POSITIVE_INFINITY ? `${value < 0 ? '-' : '+'}Inf` : `${value}`;

/** One sample for each value of a label. */
export function byLabel(label: string, values: Iterable<readonly [string, number]>): Sample[] {
  return Array.from(values, ([given, value]) => [{ [label]: given }, value]);
}

/** @param counts by bucket, not cumulative; the last bucket has no upper bound */
export function histogramSamples(
  labels: Labels,
  bounds: readonly number[],
  counts: ArrayLike<number>,
  sum: number,
): Sample[] {
  let count = 0;
  const buckets = Array.from(counts, (inBucket, at): Sample => [
    { ...labels, le: bounds[at] ?? '+Inf' },
    (count += inBucket),
    '_bucket',
  ]);
  return [...buckets, [labels, sum, '_sum'], [labels, count, '_count']];
}

/**
 * Joins the texts of several processes, and adds a label that tells them apart. The format wants each family
 * once, with all its samples.
 */
export function mergedExposition(
  label: string,
  texts: Iterable<readonly [value: string, text: string]>,
): string {
  const families = new Map<string, string>();
  for (const [value, text] of texts) {
    const pair = `${label}="${escaped(value)}"`;
    for (const block of text.split(/^(?=# HELP )/m)) {
      const [head, name] = /^# HELP (\S+).*\n# TYPE .*\n/.exec(block) ?? [];
      if (head === undefined || name === undefined) continue;
      const samples = block
        .slice(head.length)
        .replaceAll(
          /^(\w+)([{ ])/gm,
          (_all, series: string, next) => `${series}{${pair}${next === '{' ? ',' : '} '}`,
        );
      families.set(name, (families.get(name) ?? head) + samples);
    }
  }
  return [...families.values()].join('');
}

interface Process {
  cpuUsage(): { readonly user: number; readonly system: number };
  readonly memoryUsage: { rss(): number };
}

/** For replicas and workers. Unlike a data plane's Node.js metrics, these need no timer between scrapes. */
export function processSeries(process: Process): string {
  const { user, system } = process.cpuUsage();
  return (
    /** @alert it grows for hours under an even load */
    family('process_resident_memory_bytes', 'gauge', 'Resident memory', process.memoryUsage.rss()) +
    /** @alert a rate above 0.8: the control loop has one thread */
    family('process_cpu_seconds_total', 'counter', 'User and system CPU time', (user + system) / 1e6)
  );
}
