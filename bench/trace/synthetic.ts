/**
 * A trace in the shape of Azure's ("Serverless in the Wild", ATC '20): few functions get most invocations,
 * and a function is called at random, by a timer, or in bursts. Execution times and memory follow the
 * distributions that the paper fits.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { byStart, type Invocation, type Trace, type TracedFunction } from './trace.ts';

export interface SyntheticOptions {
  readonly functions: number;
  readonly perSecond: number;
  readonly lastsMs: number;
}

/** Invocations fall with the rank of a function to this power. */
const POPULARITY = 1.5;
const PATTERNS = { sporadic: 0.5, periodic: 0.3, bursty: 0.2 } as const;
type Pattern = keyof typeof PATTERNS;

/** Of a function's median execution time: log-normal; in seconds. */
const DURATION = { logMean: -0.38, logDeviation: 2.36 } as const;
/** Of a function's invocations around it. */
const VARIATION = 0.3;
/** Longer ones are cut, so that the replay ends soon after its last invocation. */
const LONGEST_MS = 30_000;
/** Burr distribution, in MiB. */
const MEMORY = { c: 11.652, k: 0.221, scale: 107.083, most: 1_536 } as const;
const BURST = { invocations: 10, gapMs: 100 } as const;

/** Every function is called, unless there are fewer invocations than functions. */
export function synthesize({ functions, perSecond, lastsMs }: SyntheticOptions, random: Prng): Trace {
  const total = Math.max(1, Math.round((perSecond * lastsMs) / 1_000));
  const called = Math.min(functions, total);
  const weights = Array.from({ length: called }, (_, rank) => (rank + 1) ** -POPULARITY);
  const sum = weights.reduce((a, b) => a + b, 0);
  let [shares, given] = [0, 0];
  return weights
    .flatMap((weight, rank) => {
      shares += weight / sum;
      const count = 1 + Math.round((total - called) * shares) - given;
      given += count - 1;
      return invocationsOf(`synthetic-${rank + 1}`, count, lastsMs, random.fork(`${rank}`));
    })
    .sort(byStart);
}

function invocationsOf(name: string, count: number, lastsMs: number, random: Prng): Invocation[] {
  const fn: TracedFunction = { name, memoryMiB: memoryMiB(random) };
  const medianMs = 1_000 * Math.exp(DURATION.logMean + DURATION.logDeviation * normal(random));
  return STARTS[patternOf(random)](count, lastsMs, random).map((startMs) => ({
    function: fn,
    startMs,
    busyMs: Math.min(LONGEST_MS, medianMs * Math.exp(VARIATION * normal(random))),
  }));
}

function patternOf(random: Prng): Pattern {
  const at = random.float();
  if (at < PATTERNS.sporadic) return 'sporadic';
  return at < PATTERNS.sporadic + PATTERNS.periodic ? 'periodic' : 'bursty';
}

const STARTS: Readonly<Record<Pattern, (count: number, lastsMs: number, random: Prng) => number[]>> = {
  sporadic: (count, lastsMs, random) => Array.from({ length: count }, () => random.float() * lastsMs),
  periodic(count, lastsMs, random) {
    const phase = random.float();
    return Array.from({ length: count }, (_, i) => ((i + phase) / count) * lastsMs);
  },
  bursty(count, lastsMs, random) {
    let atMs = 0;
    return Array.from({ length: count }, (_, i) => {
      const begins = i === 0 || random.below(BURST.invocations) === 0;
      atMs = begins ? random.float() * lastsMs : atMs - Math.log(1 - random.float()) * BURST.gapMs;
      return atMs % lastsMs;
    });
  },
};

function memoryMiB(random: Prng): number {
  const { c, k, scale, most } = MEMORY;
  const drawn = scale * ((1 - random.float()) ** (-1 / k) - 1) ** (1 / c);
  return Math.ceil(Math.min(most, Math.max(1, drawn)));
}

/** Box and Muller. */
function normal(random: Prng): number {
  return Math.sqrt(-2 * Math.log(1 - random.float())) * Math.cos(2 * Math.PI * random.float());
}
