/** Sends the invocations of a trace when they are due, and learns from each answer where the time went. */
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { failureOf, type Answer } from '../../cluster/testbed/caller.ts';
import { runOpenLoop } from '../../cluster/testbed/load.ts';
import { STUB, type BenchCluster } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import { CPU_MILLIS, MEMORY_MIB } from './cluster.ts';
import { functionsOf, type Trace, type TracedFunction } from './trace.ts';

export interface Call {
  readonly function: TracedFunction;
  /** Empty: it was served. */
  readonly failure: string;
  /** From the sending to the end of the answer. */
  readonly tookMs: number;
  /** How long the sandbox was busy, by its own clock. */
  readonly busyMs: number;
  /** The sandbox began to listen after the invocation was sent. */
  readonly isCold: boolean;
}

export interface Replay {
  readonly calls: readonly Call[];
  /** From the due time to the sending: the load generator's own delay, which no latency includes. */
  readonly lateMs: readonly number[];
  /** Of each function, the call that was sent first. */
  readonly firsts: ReadonlySet<Call>;
}

const TELL_EVERY_MS = 10_000;

/** @param series prefix of the functions' names, unique to this replay */
export async function replay(
  cluster: BenchCluster,
  series: string,
  trace: Trace,
  keys: { readonly concurrency: number; readonly timeoutMs: number },
  bench: Bench,
): Promise<Replay> {
  const names = namesOf(trace, series);
  await cluster.register(
    Array.from(names, ([{ memoryMiB = MEMORY_MIB }, name]) => {
      const resources = { cpuMillis: CPU_MILLIS, memoryMiB: Math.max(1, Math.ceil(memoryMiB)) };
      return { name, resources, ...STUB, ...keys };
    }),
  );
  await cluster.untilAtZero();
  await cluster.caller.connect();
  const replayed = await send(cluster, names, trace, bench);
  await cluster.remove([...names.values()]);
  return replayed;
}

export function namesOf(trace: Trace, series: string): ReadonlyMap<TracedFunction, string> {
  return new Map(functionsOf(trace).map((fn, i) => [fn, `${series}-${i + 1}`]));
}

/** The functions are registered. */
export async function send(
  cluster: BenchCluster,
  names: ReadonlyMap<TracedFunction, string>,
  trace: Trace,
  bench: Bench,
): Promise<Replay> {
  const { id: leader } = await cluster.untilLeader();
  const calls: Call[] = [];
  const [called, firsts] = [new Set<TracedFunction>(), new Set<Call>()];
  let sent = 0;
  const teller = setInterval(
    () => bench.say(`${sent} of ${trace.length} invocations sent, ${sent - calls.length} running`),
    TELL_EVERY_MS,
  );
  const load = await runOpenLoop(
    trace.map(({ startMs }) => startMs),
    (n, onEnd) => {
      const { function: fn, busyMs } = trace[n] as Trace[number];
      const sentMs = systemClock.now();
      const isFirst = !called.has(fn);
      called.add(fn);
      sent++;
      cluster.caller.get(n, `/function/${names.get(fn)}?busyMs=${busyMs}`, (answer) => {
        const call = callOf(fn, sentMs, answer);
        calls.push(call);
        if (isFirst) firsts.add(call);
        onEnd(call.failure);
      });
    },
  ).finally(() => clearInterval(teller));
  if (bench.isEnding()) throw new BatonError('canceled', 'interrupted');
  if ((await cluster.untilLeader()).id !== leader) bench.say(`${leader} lost its leadership during the run`);
  for (const [reason, { length }] of load.failures) bench.say(`${length} invocations failed: ${reason}`);
  return { calls, lateMs: load.lateMs, firsts };
}

function callOf(fn: TracedFunction, sentMs: number, answer: Answer): Call {
  const tookMs = systemClock.now() - sentMs;
  const failure = failureOf(answer);
  if (failure !== '') return { function: fn, failure, tookMs, busyMs: 0, isCold: false };
  const { busyMs, listensSinceMs } = JSON.parse(answer.body) as { busyMs: number; listensSinceMs: number };
  return { function: fn, failure: '', tookMs, busyMs, isCold: listensSinceMs > sentMs };
}
