/** Prometheus' text format (https://prometheus.io/docs/instrumenting/exposition_formats/), for series that are kept as plain numbers. */

/** The `function` label of the series that sums up the revisions beyond `limits.revisionSeries`. No function can have this name. */
export const OTHER_FUNCTIONS = '(other)';

/** Label values are names, numbers and fixed words, which need no escaping. */
export type Labels = Readonly<Record<string, string | number>>;
export type Sample = readonly [labels: Labels, value: number, suffix?: string];

export function family(
  name: string,
  type: 'counter' | 'gauge' | 'histogram',
  help: string,
  samples: number | readonly Sample[],
): string {
  let text = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  const all: readonly Sample[] = typeof samples === 'number' ? [[{}, samples]] : samples;
  for (const [labels, value, suffix = ''] of all) {
    const pairs = Object.entries(labels).map(([label, given]) => `${label}="${given}"`);
    text += `${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}\n`;
  }
  return text;
}
