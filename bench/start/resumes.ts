/** Times boots, resumes and warm requests of functions with `keepPaused`, and a burst of resumes. */
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { Packaged } from '../../src/packaging/packaged.ts';
import { nodeBurst } from '../burst/baselines.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { Bench } from '../lib/program.ts';
import type { Sample, Starter } from './starts.ts';

export const RESUMED = ['javascript', 'fastapi', 'go-image'] as const;
export type Resumed = (typeof RESUMED)[number];
export type Subjects = Readonly<Record<Resumed, { readonly packaged: Packaged }>>;
export type Samples = Readonly<Record<'booted' | 'resumed' | 'warm', Sample[]>>;

export interface ResumeBurst {
  readonly size: number;
  /** To the last first byte, in each round. */
  readonly lastMs: readonly number[];
  readonly plainLastMs: readonly number[];
  readonly samples: readonly Sample[];
}

/** With the default of 50 mCPU, a worker with two cores has room for 160 sandboxes. */
const PAUSING = {
  keepPausedMs: 3_600_000,
  stableWindowMs: 1_000,
  scaleToZeroGraceMs: 0,
  resources: { cpuMillis: 10, memoryMiB: 32 },
};
/** Before each request, so that all processes are idle, for a warm request as for a resume. */
const REST_MS = 100;
const BOOTS = 5;
const BOOTS_AT_ONCE = 4;
/** The first two are slow, while the processes are young. */
const BURST_ROUNDS = 7;
/** Plain `node` servers that a burst is compared with: a tenth of its size. */
export const PLAIN_SHARE = 0.1;

export async function measureResumes(
  starter: Starter,
  subjects: Subjects,
  rounds: number,
): Promise<ReadonlyMap<Resumed, Samples>> {
  const all = new Map<Resumed, Samples & { readonly name: string }>();
  for (const kind of RESUMED) {
    const name = await starter.register(subjects[kind], PAUSING);
    // It brings the code to the worker.
    await starter.call(name);
    const booted: Sample[] = [];
    while (booted.length < Math.min(BOOTS, rounds))
      booted.push(await starter.start(subjects[kind], 4 * REST_MS));
    all.set(kind, { name, booted, resumed: [], warm: [] });
  }
  for (let round = 0; round < rounds; round++) {
    await starter.untilPaused(Array.from(all.values(), ({ name }) => name));
    for (const { name, resumed, warm } of all.values()) {
      await sleep(systemClock, REST_MS);
      resumed.push(demandResumed(await starter.call(name)));
      await sleep(systemClock, REST_MS);
      warm.push(await starter.call(name));
    }
  }
  return all;
}

function demandResumed(sample: Sample): Sample {
  if ('start' in sample.stages) throw new BatonError('unavailable', 'a paused sandbox was not resumed');
  return sample;
}

export async function measureBurst(
  { directory, say }: Bench,
  starter: Starter,
  subject: Subjects[Resumed],
  size: number,
): Promise<ResumeBurst> {
  say(`starting and pausing ${size} functions`);
  const names: string[] = [];
  await concurrently([...Array(size).keys()], BOOTS_AT_ONCE, async () => {
    const name = await starter.register(subject, PAUSING);
    names.push(name);
    await starter.call(name);
  });
  const [lastMs, plainLastMs]: [number[], number[]] = [[], []];
  const all: Sample[] = [];
  for (let round = 0; round < BURST_ROUNDS; round++) {
    await starter.untilPaused(names);
    const beganMs = performance.now();
    const samples = await Promise.all(names.map((name) => starter.call(name, beganMs)));
    all.push(...samples);
    lastMs.push(Math.max(...samples.map(({ ms }) => ms)));
    await starter.untilPaused(names);
    plainLastMs.push(Math.max(...(await nodeBurst(directory, Math.ceil(size * PLAIN_SHARE))).firstByteMs));
    say(`burst: ${lastMs.at(-1)?.toFixed(0)} ms; plain node: ${plainLastMs.at(-1)?.toFixed(0)} ms`);
  }
  return { size, lastMs, plainLastMs, samples: all };
}
