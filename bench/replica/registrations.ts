/** The registrations that are measured: distinct functions of one shared artifact. */
import { createHash } from 'node:crypto';
import { Load, type Send } from '../../cluster/testbed/load.ts';
import { systemClock } from '../../src/os/clock.ts';
import { distribution, type Distribution } from '../lib/figures.ts';

/** The artifact, uploaded once and never run. */
export const ARTIFACT: Buffer = Buffer.from('one artifact, shared by every function of the benchmark');
export const ARTIFACT_DIGEST: string = createHash('sha256').update(ARTIFACT).digest('hex');

/** Beyond this many names the first have their next revision: a cluster holds 100,000 functions. */
const NAMES = 40_000;

export interface Registration {
  readonly name: string;
  readonly runtime: 'javascript';
  readonly artifact: string;
  readonly entry: string;
}

/** An endless series; `series` distinguishes the names of one measurement from another's. */
export function* registrations(series: string): Generator<Registration, never> {
  for (let i = 0; ; i++)
    yield {
      name: `${series}-${i % NAMES}`,
      runtime: 'javascript',
      artifact: ARTIFACT_DIGEST,
      entry: `index-${Math.floor(i / NAMES)}.mjs`,
    };
}

export interface LoadFigures {
  readonly perSecond: number;
  readonly latency: Distribution;
}

/** Runs `callers` loops for `seconds`, each with one registration at a time; an error ends the run. */
export async function runLoad(
  callers: number,
  seconds: number,
  register: (registration: Registration) => Promise<unknown>,
  source: Generator<Registration, never>,
): Promise<LoadFigures> {
  const samples: number[] = [];
  const errors: unknown[] = [];
  const beganMs = systemClock.now();
  const send: Send = (_loop, onEnd) =>
    void register(source.next().value)
      .catch((error: unknown) => errors.push(error))
      .then(() => onEnd(''));
  const load = new Load(send, ({ dueMs, ms }) => {
    samples.push(ms);
    if (errors.length > 0 || dueMs + ms >= beganMs + seconds * 1_000) load.halt();
  });
  await load.closedLoop(callers).ended();
  if (errors.length > 0) throw errors[0];
  const perSecond = Math.round(samples.length / ((systemClock.now() - beganMs) / 1_000));
  return { perSecond, latency: distribution(samples) };
}
