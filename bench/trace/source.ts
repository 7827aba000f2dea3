/** Where the replayed trace comes from, by the flags. */
import { BatonError } from '../../src/lib/errors.ts';
import { prng } from '../../src/lib/prng.ts';
import { count, positive, whole } from '../lib/program.ts';
import { readDays } from './azure-2019.ts';
import { readInvocations } from './azure-2021.ts';
import { synthesize } from './synthetic.ts';
import { sampler, type Pick, type Trace } from './trace.ts';

export interface SourceFlags {
  readonly synthetic?: string | undefined;
  readonly trace?: readonly string[] | undefined;
  readonly invocations?: readonly string[] | undefined;
  readonly durations?: readonly string[] | undefined;
  readonly memory?: readonly string[] | undefined;
  readonly functions?: string | undefined;
  readonly rate?: string | undefined;
  readonly from: string;
  readonly minutes: string;
  readonly seed: string;
}

const FUNCTIONS = '500';
const SYNTHETIC_RATE = '60';
/** Traces with more are sampled. */
const MOST_RATE = '200';

/** @throws BatonError `invalid-argument` */
export async function traceOf(flags: SourceFlags, say: (line: string) => void): Promise<Trace> {
  const lastsMs = positive('minutes', flags.minutes) * 60_000;
  const fromMs = whole('from', flags.from) * 60_000;
  const files = filesOf(flags);
  const perSecond = positive('rate', flags.rate ?? (files === undefined ? SYNTHETIC_RATE : MOST_RATE));
  const random = prng(flags.seed);
  if (files === undefined) {
    const functions = count('synthetic', flags.synthetic ?? FUNCTIONS);
    return synthesize({ functions, perSecond, lastsMs }, random);
  }
  const functions = flags.functions === undefined ? undefined : count('functions', flags.functions);
  const window = { fromMs, lastsMs };
  const pick = telling(sampler({ functions, perSecond, lastsMs }, random.fork('sample')), say);
  say(`reading ${[...files.trace, ...files.invocations].join(', ')}`);
  return files.trace.length > 0
    ? readInvocations(files.trace, window, pick)
    : readDays(files, window, random.fork('days'), pick, say);
}

/** @throws BatonError `invalid-argument` when nothing would be replayed */
function telling(pick: Pick, say: (line: string) => void): Pick {
  return (counts) => {
    if (counts.size === 0)
      throw wrong(
        '--minutes: the trace has no invocations in this period',
        'use --from to start later in the trace',
      );
    const taken = pick(counts);
    if (taken.size === 0) throw wrong('--rate: every function alone exceeds it', 'raise it');
    if (taken.size < counts.size) say(`a sample: ${taken.size} of ${counts.size} functions`);
    return taken;
  };
}

type Files = Readonly<Record<'trace' | 'invocations' | 'durations' | 'memory', readonly string[]>>;

/** Undefined: the trace is made up. */
function filesOf({
  synthetic,
  functions,
  trace = [],
  invocations = [],
  durations = [],
  memory = [],
}: SourceFlags): Files | undefined {
  const sources = [synthetic, trace[0], invocations[0]].filter((source) => source !== undefined);
  if (sources.length > 1)
    throw wrong('--synthetic, --trace, --invocations: cannot be combined', 'give one of them');
  if (invocations.length === 0 && durations.length + memory.length > 0)
    throw wrong('--invocations: it is missing', 'it is required with --durations and --memory');
  if (invocations.length > 0 && durations.length === 0)
    throw wrong('--durations: it is missing', 'it is required with --invocations');
  if (trace.length + invocations.length > 0) return { trace, invocations, durations, memory };
  if (functions !== undefined)
    throw wrong(
      '--functions: only applies to a trace read from a file',
      '--synthetic sets the number of generated functions',
    );
  return undefined;
}

const wrong = (message: string, hint: string): BatonError =>
  new BatonError('invalid-argument', message, { hint });
