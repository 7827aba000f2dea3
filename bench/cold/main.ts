/**
 * `npm run bench -- cold [--functions 15000 --warm-up 25000 --rates 300,1000,1500,2000,2500 --seconds 10
 * --json FILE --svg FILE]`: calls many functions in a cycle, so that each request is a start and a stop. It
 * measures the latency at each rate, beside the bare path (bare/roles.ts), the highest served rate, and a
 * burst on young and on rested processes.
 *
 * These flags select other measurements. Those at one rate take the first of `--rates`.
 *
 *   --before DIR         this build and another built checkout, under load at the same time: young, steady
 *                        for 30 s, and rested
 *   --warm               warm requests, steady and rested; with --before on both builds
 *   --idle 25000         100 starts a second beside this many idle sandboxes; with --before on both builds
 *   --data-planes 1,2,8  the cost of further data planes, at 300 starts a second
 *   --overload           the served rate and the elections beyond the highest rate, in `--rounds 3`
 *   --bursts 20          this many minutes of rests and of bursts at 1,000 a second, with the memory of each
 *                        process
 *   --tail               the stages of the slowest starts, and the CPU of each process, at 1,000 a second
 *   --storm              starts beside thousands of queued requests for one function
 *
 * Without `--overload`, `--rounds N` multiplies `--seconds`.
 *
 * The cluster has three replicas and two data planes, and all callers are at one of them. A sandbox stops
 * about two seconds after its request. The bare path only forwards the messages of a start through NATS, and
 * has no stops. One pause of a process can decide the p99 of a rate. Most pauses are collections of V8's
 * young generation, which copy the state of live sandboxes. A smaller young generation shortens them, but
 * costs more CPU.
 *
 * `--before` prints the CPU, the allocated bytes and the decisions for each start. With `--before .` a build
 * is compared with itself, and its steady CPU then agrees within 3 %. The rows `young` and `rested` last only
 * 3 s, and can differ by a third, because one full collection of a heap may fall into them. So repeat the run
 * before you trust them. For `--overload`, the highest rate is the baseline: overload should not lower it.
 *
 * Exit code 1: a request was lost or was not exactly one start, or the leader changed. The cycle must last
 * some seconds, so a fast machine needs more `--functions`.
 *
 * Not measured: starts of real programs (the workers are simulated and start in 0 ms), artifacts, other
 * hosts, TLS.
 */
import { writeFileSync } from 'node:fs';
import { BatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { describeMachine, loadAverage } from '../lib/machine.ts';
import {
  count,
  flagsOf,
  positive,
  resultFiles,
  runBench,
  whole,
  writeJson,
  type Bench,
} from '../lib/program.ts';
import { programIn } from '../lib/releases.ts';
import { measureBursts } from './bursts.ts';
import {
  compareBesideIdle,
  compareDataPlanes,
  compareStarts,
  compareWarmRequests,
  type Plans,
} from './comparisons.ts';
import { measureCurve } from './curve.ts';
import { BURST_SECONDS } from './cycle.ts';
import { offering } from './loads.ts';
import { measureOverload } from './overload.ts';
import { coldSvg, coldTable } from './report.ts';
import type { Part } from './result.ts';
import { measureStorm } from './storm.ts';
import { measureTail } from './tail.ts';

const CURVE = [300, 1_000, 1_500, 2_000, 2_500];

const FLAGS = {
  functions: { type: 'string', default: '15000' },
  'warm-up': { type: 'string', default: '25000' },
  rates: { type: 'string' },
  seconds: { type: 'string' },
  before: { type: 'string' },
  warm: { type: 'boolean', default: false },
  idle: { type: 'string', default: '0' },
  'data-planes': { type: 'string' },
  overload: { type: 'boolean', default: false },
  rounds: { type: 'string' },
  bursts: { type: 'string' },
  tail: { type: 'boolean', default: false },
  storm: { type: 'boolean', default: false },
  json: { type: 'string' },
  svg: { type: 'string' },
} as const;

/** @throws BatonError `invalid-argument`, before anything is measured */
function measurementsOf(
  flags: ReturnType<typeof flagsOf<typeof FLAGS>>,
  bench: Bench,
): (() => Promise<Part>)[] {
  const { before, warm, tail, storm } = flags;
  const setup = {
    bench,
    functions: count('functions', flags.functions),
    warmUp: whole('warm-up', flags['warm-up']),
  };
  const rates = flags.rates?.split(',').map((text) => positive('rates', text));
  const rate = rates?.[0];
  const seconds = flags.seconds === undefined ? undefined : positive('seconds', flags.seconds);
  const idle = whole('idle', flags.idle);
  const dataPlanes = flags['data-planes']?.split(',').map((text) => count('data-planes', text));
  const { overload } = flags;
  const rounds = count('rounds', flags.rounds ?? (overload ? '3' : '1'));
  const secondsOr = (usual: number): number => (seconds ?? usual) * (overload ? 1 : rounds);
  const minutes = flags.bursts === undefined ? 0 : positive('bursts', flags.bursts);
  const builds: Plans = { now: {}, ...(before !== undefined && { before: { program: programIn(before) } }) };
  if (setup.functions + idle > limits.functions)
    throw new BatonError(
      'invalid-argument',
      '--functions, --idle: a cluster cannot hold that many functions',
      { hint: `at most ${limits.functions} together` },
    );

  const all: (() => Promise<Part>)[] = [];
  if (warm) all.push(() => compareWarmRequests(setup, builds, secondsOr(10)));
  if (idle > 0) all.push(() => compareBesideIdle(setup, builds, idle, rate ?? 100, secondsOr(10)));
  if (before !== undefined && all.length === 0) all.push(() => compareStarts(setup, builds, secondsOr(30)));
  if (dataPlanes) all.push(() => compareDataPlanes(setup, dataPlanes, offering(rate ?? 300, secondsOr(10))));
  if (overload) all.push(() => measureOverload(setup, rates ?? CURVE, secondsOr(10), rounds));
  if (minutes > 0)
    all.push(() => measureBursts(setup, offering(rate ?? 1_000, secondsOr(BURST_SECONDS)), minutes));
  if (tail) all.push(() => measureTail(setup, offering(rate ?? 1_000, secondsOr(10))));
  if (storm) all.push(() => measureStorm(setup));
  return all.length > 0 ? all : [() => measureCurve(setup, rates ?? CURVE, secondsOr(10))];
}

await runBench('bench cold', async (bench) => {
  const flags = flagsOf(FLAGS);
  const { json, svg } = resultFiles(flags);
  const parts: Part[] = [];
  const figures = {};
  for (const measure of measurementsOf(flags, bench)) {
    const part = await measure();
    process.stdout.write(`${coldTable(part.rows)}\n${part.text}\n`);
    if (!part.ok && part.rows.some(({ warm }) => warm > 0))
      bench.say('some functions still had a sandbox at their next turn (use more --functions)');
    parts.push(part);
    Object.assign(figures, part.figures);
  }
  const machine = describeMachine(bench.directory);
  const footer = `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`;
  process.stdout.write(`  ${footer}\n`);
  const ok = parts.every((part) => part.ok);
  const rows = parts.flatMap((part) => part.rows);
  writeJson(json, { ok, ...figures, loadAverage: loadAverage(), machine, rows });
  if (svg !== undefined) writeFileSync(svg, coldSvg(rows, footer));
  return ok;
});
