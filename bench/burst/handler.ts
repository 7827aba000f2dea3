/** JavaScript handlers in jails, beside as many plain `node` servers. */
import { round } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { javascriptIn } from '../start/subjects.ts';
import { nodeBurst } from './baselines.ts';
import { Bursts } from './bursts.ts';
import type { Check, PartOptions, PartResult } from './part.ts';
import { Rounds } from './rounds.ts';

const WANTED = { lastToNode: 1.5, medianToLast: 0.6 } as const;
/** The large burst may take this much longer per start: 3.7 times as long for 200 as for 60. */
const GROWTH_PER_START = 1.11;

export async function measureHandlers(bench: Bench, options: PartOptions): Promise<PartResult> {
  const { small, large } = options;
  const baton = await Bursts.open(
    bench,
    'handlers',
    (await javascriptIn(bench.directory)).packaged,
    options.tls,
  );
  bench.say('handlers: warming up');
  await baton.burst(small);
  const rounds = await Rounds.measure(bench, options, baton, (size) => nodeBurst(bench.directory, size));
  await baton.close();
  const checksOf = (size: number): Check[] => {
    const { lastMs, firstByteMs } = rounds.row('baton', size);
    const lastToNode = round(lastMs / rounds.row('node', size).lastMs);
    const medianToLast = round(firstByteMs.p50 / lastMs);
    return [
      { name: `${size}: last ÷ plain node’s last`, value: lastToNode, atMost: WANTED.lastToNode },
      { name: `${size}: median ÷ last`, value: medianToLast, atMost: WANTED.medianToLast },
    ];
  };
  const growth = {
    name: `last of ${large} ÷ last of ${small}`,
    value: round(rounds.row('baton', large).lastMs / rounds.row('baton', small).lastMs),
    atMost: round((GROWTH_PER_START * large) / small),
  };
  return {
    rows: rounds.rows,
    checks: [...checksOf(small), ...checksOf(large), growth, ...rounds.failures],
    table: rounds.table,
    svg: rounds.svg('Bursts of JavaScript handlers in jails', options),
  };
}
