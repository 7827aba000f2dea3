/** JavaScript handlers in jails, beside as many plain `node` servers. */
import { round } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { javascriptIn } from '../start/subjects.ts';
import { nodeBurst } from './baselines.ts';
import { Bursts } from './bursts.ts';
import type { Check, PartOptions, PartResult } from './part.ts';
import { Rounds } from './rounds.ts';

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
      { name: `${size}: last ÷ plain node’s last`, value: lastToNode },
      { name: `${size}: median ÷ last`, value: medianToLast },
    ];
  };
  const growth = {
    name: `last of ${large} ÷ last of ${small}`,
    value: round(rounds.row('baton', large).lastMs / rounds.row('baton', small).lastMs),
  };
  return {
    rows: rounds.rows,
    checks: [...checksOf(small), ...checksOf(large), growth, ...rounds.failures],
    table: rounds.table,
    svg: rounds.svg('Bursts of JavaScript handlers in jails', options),
  };
}
