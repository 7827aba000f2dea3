/** `baton metrics` prints a function's requests over up to a day (docs/operate/monitoring.md#functions). */
import type { MetricsPeriod } from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { duration, usage } from '../../arguments/flags.ts';
import type { Column } from '../../terminal/output.ts';
import { amount, millis } from '../../terminal/quantities.ts';
import type { UserCommand } from '../../user-command.ts';

const DEFAULT_MS = 3_600_000;

const columns: readonly Column<MetricsPeriod>[] = [
  { title: 'TIME', value: ({ startMs }) => new Date(startMs).toISOString().replace('.000', '') },
  { title: 'RATE', value: ({ rate }) => (rate === undefined ? undefined : `${amount(rate)}/s`) },
  { title: 'REQUESTS', value: ({ requests }) => requests },
  { title: 'ERRORS', value: ({ errors }) => errors },
  { title: 'ABANDONED', value: ({ abandoned }) => abandoned },
  { title: 'COLD STARTS', value: ({ coldStarts }) => coldStarts },
  { title: 'P50', value: ({ p50Ms }) => p50Ms && millis(p50Ms) },
  { title: 'P99', value: ({ p99Ms }) => p99Ms && millis(p99Ms) },
  { title: 'COVERAGE', value: ({ coverage }) => coverage },
];

const LIMITED: Column<MetricsPeriod> = { title: 'RATE-LIMITED', value: ({ rateLimited }) => rateLimited };

const HELP = `
The coverage is partial if a data plane started later, has left or does not respond. The counts are then lower bounds. It is \
unknown if no data plane knows the period, or if one is missing and the others had no requests.
`;

export function addMetricsCommand(program: UserCommand): void {
  program
    .command('metrics')
    .description('show the requests, errors and latency of a function over up to a day')
    .argument('<name>', 'function name')
    .option('--since <duration>', 'how far to go back, up to 24h (default: 1h)', duration('--since'))
    .addHelpText('after', HELP)
    .runs(async (context, name: string, { since = DEFAULT_MS }: { since?: number }) => {
      if (since < 1 || since > limits.historyMs)
        throw usage('--since', 'out of range', 'use a duration from 5s to 24h');
      const reply = await context.call('getMetricsHistory', {
        name: functionName(name),
        rangeMs: Math.ceil(since),
      });
      // The table begins with the first period that is known.
      const first = reply.rows.findIndex(({ coverage }) => coverage !== 'unknown');
      context.rows(
        first < 0 ? [] : reply.rows.slice(first),
        reply.rows.some(({ rateLimited }) => rateLimited !== undefined) ? [...columns, LIMITED] : columns,
        'no data plane has counts of this time',
        reply,
      );
      for (const id of reply.unanswered)
        context.progress(`warning: data plane ${id} sent no counts; run baton status`);
    });
}
