/** One run: requests in an open loop, and changes one after the other meanwhile. */
import { failureOf } from '../../cluster/testbed/caller.ts';
import { systemClock } from '../../src/os/clock.ts';
import { prng, type Prng } from '../../src/lib/prng.ts';
import { poissonArrivals, runOpenLoop } from '../../cluster/testbed/load.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { Span } from './expected.ts';
import type { VersionedFunction } from './function.ts';
import { planChanges, splitTraffic, type ChangeCounts, type ChangeKind, type PlannedChange } from './plan.ts';

export interface RunOptions {
  readonly perSecond: number;
  readonly requests: number;
  readonly changes: ChangeCounts;
  readonly seed: string;
}

export interface Call {
  /** When it was due, since the run began. */
  readonly dueMs: number;
  /** From then to the end of the answer. */
  readonly tookMs: number;
  /** Empty: it was served. */
  readonly failure: string;
  readonly text: string;
  readonly callId: string;
  readonly span: Span;
}

export interface Change {
  readonly kind: ChangeKind;
  readonly beganMs: number;
  readonly tookMs: number;
  /** Data planes that did not follow in time. */
  readonly laggards: readonly string[];
}

export interface Run {
  readonly calls: readonly Call[];
  readonly changes: readonly Change[];
  readonly lateMs: readonly number[];
}

/**
 * The same seed makes the same requests and changes at the same times. Where the changes take longer than the
 * requests, those begin again.
 * @throws BatonError as a command threw it
 */
export async function runUpdates(fn: VersionedFunction, options: RunOptions): Promise<Run> {
  const { perSecond, requests, seed } = options;
  await fn.prepare(options.changes.deployment);
  const random = prng(`updates ${seed}`);
  const arrivalsMs = poissonArrivals(random, perSecond, requests);
  const run: RunUnderWay = { beganMs: systemClock.now(), calls: [], changes: [], lateMs: [] };
  let isChanging = true;
  const changing = change(fn, planChanges(options.changes, (requests / perSecond) * 1_000), random, run);
  const stop = (): void => void (isChanging = false);
  changing.then(stop, stop);
  do await send(fn, arrivalsMs, run);
  while (isChanging);
  await changing;
  return run;
}

interface RunUnderWay extends Run {
  readonly beganMs: number;
  readonly calls: Call[];
  readonly changes: Change[];
  readonly lateMs: number[];
}

async function send(
  fn: VersionedFunction,
  arrivalsMs: readonly number[],
  { beganMs, calls, lateMs }: RunUnderWay,
): Promise<void> {
  const load = await runOpenLoop(arrivalsMs, (n, onEnd, dueMs) =>
    fn.call(n, (answer, span) => {
      const [{ body: text, callId }, failure] = [answer, failureOf(answer)];
      calls.push({ dueMs: dueMs - beganMs, tookMs: systemClock.now() - dueMs, failure, text, callId, span });
      onEnd(failure);
    }),
  );
  lateMs.push(...load.lateMs);
}

async function change(
  fn: VersionedFunction,
  plan: readonly PlannedChange[],
  random: Prng,
  { beganMs, changes }: RunUnderWay,
): Promise<void> {
  for (const { kind, dueMs } of plan) {
    await sleep(systemClock, Math.max(0, beganMs + dueMs - systemClock.now()));
    const startedMs = systemClock.now();
    const { laggards } = await command(fn, kind, random);
    changes.push({ kind, beganMs: startedMs - beganMs, tookMs: systemClock.now() - startedMs, laggards });
  }
}

function command(
  fn: VersionedFunction,
  kind: ChangeKind,
  random: Prng,
): Promise<{ readonly laggards: readonly string[] }> {
  switch (kind) {
    case 'deployment':
      return fn.deploy();
    case 'traffic':
      return fn.route(splitTraffic(fn.traffic, random));
    case 'rollback':
      return fn.rollback();
    default:
      return kind satisfies never;
  }
}
