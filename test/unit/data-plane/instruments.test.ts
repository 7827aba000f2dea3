/** baton's metrics render like those of prom-client, which is the reference here. */
import * as reference from 'prom-client';
import { expect, it } from 'vitest';
import { Counter, SecondsHistogram } from '../../../src/data-plane/monitoring/instruments.ts';
import { family } from '../../../src/lib/exposition.ts';

const buckets = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 900,
  3_600,
];

/** The order of lines and of labels has no meaning. */
function linesOf(text: string): string[] {
  const lines = text.replaceAll(/\{(le="[^"]*"),(.*)\}/g, '{$2,$1}').split('\n');
  return lines.filter((line) => line !== '').sort();
}

it('exports the same series as prom-client, before the first request and after each', async () => {
  const [requests, total] = [new Counter(), new Counter()];
  const [plain, staged] = [new SecondsHistogram(), new SecondsHistogram()];
  const ours = (): string =>
    requests.render('requests_total', 'help', 'outcome') +
    total.render('all_total', 'help') +
    plain.render('plain', 'help') +
    staged.render('staged', 'help', 'stage');
  const theirs = new reference.Registry();
  const common = { help: 'help', registers: [theirs] };
  const theirRequests = new reference.Counter({ ...common, name: 'requests_total', labelNames: ['outcome'] });
  const theirTotal = new reference.Counter({ ...common, name: 'all_total' });
  const theirPlain = new reference.Histogram({ ...common, name: 'plain', buckets });
  const theirStaged = new reference.Histogram({ ...common, name: 'staged', buckets, labelNames: ['stage'] });
  expect(linesOf(ours())).toEqual(linesOf(await theirs.metrics()));

  for (const [i, seconds] of [0, 0.0005, 0.00051, 0.25, 30, 31].entries()) {
    const [outcome, stage] = i % 3 === 2 ? ['a "quoted"\\\noutcome', 'boot'] : ['ok', 'place'];
    requests.inc(outcome);
    theirRequests.inc({ outcome });
    for (const counter of [total, theirTotal]) counter.inc();
    for (const histogram of [plain, theirPlain]) histogram.observe(seconds);
    staged.observe(seconds, stage);
    theirStaged.observe({ stage }, seconds);
    expect(linesOf(ours())).toEqual(linesOf(await theirs.metrics()));
  }
});

it.each([
  [Number.POSITIVE_INFINITY, '+Inf'],
  [Number.NEGATIVE_INFINITY, '-Inf'],
  [Number.NaN, 'NaN'],
])('renders the value %d as %s', (value, text) => {
  expect(family('some', 'gauge', 'help', value)).toContain(`\nsome ${text}\n`);
});
