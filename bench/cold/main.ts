/**
 * `npm run bench:cold [-- --rates 100,300,600,1000 --seconds 10 --functions 10000 --rounds 3 --idle 20000 --json FILE --svg FILE]`: cold starts under
 * open-loop load. At each rate one request goes to each of many functions at zero, for `--seconds` or until `--functions` of them were
 * called. Each round also finds the highest rate that is held, and does the same with the bare path (bare/roles.ts), the least that a cold
 * start can cost on this machine. Figures are medians over the rounds. In the end `--idle` functions are registered that nobody calls, and the CPU
 * per start is compared with that before.
 *
 * `--overload` and `--storm` measure, instead, what happens beyond that rate (overload.ts), and beside many requests to one function (storm.ts).
 * `--elections 10` counts elections in ten rounds at twice that rate (elections.ts). `--held 450` saves the search for the rate that is held.
 *
 * Three more measurements use one rate, by default 300: `--data-planes 1,2,8` the cost of further data planes, `--before DIR` this build in turns
 * with another built checkout, and `--tail` the stages of the slowest starts (whole-path.ts).
 *
 * Not measured: starts of real programs (the workers are simulated and start in 0 ms), artifacts, other hosts, TLS.
 */
import { writeFileSync } from 'node:fs';
import { BatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { describeMachine, loadAverage } from '../lib/machine.ts';
import { count, flagsOf, positive, resultFiles, runBench, whole, writeJson } from '../lib/program.ts';
import { programIn } from '../lib/releases.ts';
import { openColdCluster } from './cluster.ts';
import { measureRate, WARM_UP } from './measure.ts';
import { BarePath } from './bare/path.ts';
import { compare, measureRound, type Round } from './comparison.ts';
import { idleLine, measureIdle, MOST_IDLE_RATIO } from './idle.ts';
import { extremesTable, measureExtremes } from './extremes.ts';
import { medianRow, SEARCH_SECONDS } from './held.ts';
import { coldSvg, coldTable } from './report.ts';
import { holds } from './result.ts';
import { measureWholePath, wholePathSvg } from './whole-path.ts';

await runBench('bench:cold', async (bench) => {
  const flags = flagsOf({
    rates: { type: 'string' },
    'data-planes': { type: 'string' },
    before: { type: 'string' },
    tail: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '10' },
    functions: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
    idle: { type: 'string', default: '20000' },
    overload: { type: 'boolean', default: false },
    elections: { type: 'string', default: '0' },
    storm: { type: 'boolean', default: false },
    held: { type: 'string' },
    json: { type: 'string' },
    svg: { type: 'string' },
  });
  const isWholePath = flags.tail || (flags['data-planes'] ?? flags.before) !== undefined;
  const rates = (flags.rates ?? (isWholePath ? '300' : '100,300,600,1000'))
    .split(',')
    .map((rate) => positive('rates', rate));
  const seconds = positive('seconds', flags.seconds);
  const most = count('functions', flags.functions);
  const times = count('rounds', flags.rounds);
  const elections = whole('elections', flags.elections);
  const idleFunctions = whole('idle', flags.idle);
  if (most + idleFunctions > limits.functions)
    throw new BatonError(
      'invalid-argument',
      `--functions, --idle: a cluster cannot hold ${most + idleFunctions} functions`,
      {
        hint: `at most ${limits.functions}`,
      },
    );
  const known = flags.held === undefined ? undefined : positive('held', flags.held);
  const { json, svg } = resultFiles(flags);
  if (isWholePath) {
    const [rate = 0, ...more] = rates;
    if (more.length > 0 || flags.overload || flags.storm || elections > 0)
      throw new BatonError('invalid-argument', '--data-planes, --before and --tail measure one rate', {
        hint: 'give one number in --rates, and omit --overload, --storm and --elections',
      });
    const before = flags.before === undefined ? undefined : programIn(flags.before);
    const counts = new Set(flags['data-planes']?.split(',').map((text) => count('data-planes', text)));
    const dataPlanes = [...counts].sort((a, b) => a - b);
    const stretch = { rate, functions: Math.min(most, Math.ceil(rate * seconds)) };
    const options = { dataPlanes, before, tail: flags.tail, stretch, rounds: times, most };
    const result = await measureWholePath(options, bench);
    const machine = describeMachine(bench.directory);
    writeJson(json, { ...result, seconds, rounds: times, loadAverage: loadAverage(), machine });
    if (svg !== undefined) writeFileSync(svg, wholePathSvg(result, machine));
    return result.ok;
  }
  // Around an overload, fifteen times the held rate are called.
  const room = flags.overload || elections > 0 ? Math.ceil(15 * (known ?? most / SEARCH_SECONDS)) : most;
  const cluster = await openColdCluster(bench, 'cluster', Math.max(WARM_UP.functions, room));
  bench.say(`warming up with ${WARM_UP.functions} cold starts`);
  await measureRate(cluster, WARM_UP, bench);
  if (flags.overload || elections > 0 || flags.storm) {
    const extremes = await measureExtremes(cluster, { ...flags, elections, held: known, most }, bench);
    const machine = describeMachine(bench.directory);
    process.stdout.write(extremesTable(extremes, machine));
    writeJson(json, { ...extremes, loadAverage: loadAverage(), machine });
    return extremes.ok;
  }
  const bare = await BarePath.open(bench);
  await bare.measure(WARM_UP.rate, WARM_UP.functions / WARM_UP.rate);
  const rounds: Round[] = [];
  while (rounds.length < times) {
    bench.say(`round ${rounds.length + 1} of ${times}`);
    rounds.push(await measureRound({ cluster, bare, rates, seconds, most, bench }));
  }
  const machine = describeMachine(bench.directory);
  const rows = rates.map((_, i) => medianRow(rounds.flatMap((round) => round.rows[i] ?? [])));
  const comparison = compare(rounds);
  process.stdout.write(coldTable(rows, comparison, machine));
  const idle =
    idleFunctions === 0
      ? undefined
      : await measureIdle(cluster, { functions: idleFunctions, times, seconds, most }, bench);
  if (idle !== undefined) process.stdout.write(idleLine(idle));
  const ok = holds(rows) && comparison.ok && (idle === undefined || idle.ratio <= MOST_IDLE_RATIO);
  writeJson(json, {
    ...comparison,
    ok,
    seconds,
    rounds: times,
    loadAverage: loadAverage(),
    machine,
    rows,
    idle,
  });
  if (svg !== undefined) writeFileSync(svg, coldSvg(rows, comparison, machine));
  return ok;
});
