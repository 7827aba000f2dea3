/**
 * Clusters under load at the same time. A change of the machine's speed then affects all alike, and none
 * rests during another's turn.
 */
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { Send } from '../../cluster/testbed/load.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { IN_FLIGHT, STUB, type BenchCluster, type ClusterPlan } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import { table } from '../lib/table.ts';
import { registerCold } from './cluster.ts';
import { BURST_SECONDS, Cycle, REST_MS, type Setup } from './cycle.ts';
import { offering, saturatingFor, type Callers } from './loads.ts';
import { holds, type ColdRow, type NamedRow, type Part } from './result.ts';

/** By name. */
export type Plans = Readonly<Record<string, ClusterPlan>>;
type Sides = ReadonlyMap<string, Cycle>;

async function open(setup: Setup, part: string, plans: Plans, others = 0): Promise<Sides> {
  const opening = Object.entries(plans).map(
    async ([name, plan], n) => [name, await Cycle.open(setup, `${part}-${n + 1}`, plan, others)] as const,
  );
  return new Map(await Promise.all(opening));
}

async function inEach(sides: Sides, work: (cluster: BenchCluster) => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from(sides.values(), ({ cluster }) => work(cluster)));
}

function load(
  sides: Sides,
  state: string,
  callers: Callers,
  sendOf?: (cluster: BenchCluster) => Send,
): Promise<NamedRow[]> {
  return Promise.all(
    Array.from(sides, async ([name, cycle]) => ({
      name: `${state}, ${name}`,
      ...(await cycle.measure(callers, sendOf?.(cycle.cluster))),
    })),
  );
}

/** @param states each has the row of this build, and that of the other one if there is any */
function withRatios(key: string, states: Readonly<Record<string, readonly NamedRow[]>>): Part {
  const ratios = Object.entries(states).flatMap(([state, [now, before]]) => {
    if (now === undefined || before === undefined) return [];
    const of = (figure: keyof ColdRow & `${string}PerStart`): number =>
      before[figure] === 0 ? 1 : round(now[figure] / before[figure]);
    const all = {
      cpuRatio: of('totalCpuUsPerStart'),
      allocatedRatio: of('allocatedBytesPerStart'),
      decisionsRatio: of('decisionsPerStart'),
    };
    return [[state, all] as const];
  });
  const rows = Object.values(states).flat();
  const lines = ratios.map(([state, all]) => [state, ...Object.values(all).map(String)]);
  const text = lines.length === 0 ? '' : table([['now / before', 'CPU', 'allocated', 'decisions'], ...lines]);
  return { ok: holds(rows), rows, figures: { [key]: Object.fromEntries(ratios) }, text };
}

export async function compareStarts(setup: Setup, builds: Plans, seconds: number): Promise<Part> {
  const sides = await open(setup, 'build', builds);
  const young = await load(sides, 'young', saturatingFor(BURST_SECONDS));
  await Cycle.warmUp([...sides.values()], setup);
  setup.bench.say(`${seconds} s of load, a rest, and a burst`);
  const steady = await load(sides, 'steady', saturatingFor(seconds));
  await inEach(sides, (cluster) => cluster.untilAtZero());
  await inEach(sides, (cluster) => cluster.pause(REST_MS));
  const rested = await load(sides, 'rested', saturatingFor(BURST_SECONDS));
  await inEach(sides, (cluster) => cluster.close());
  return withRatios('builds', { young, steady, rested });
}

/** The figures of its rows are for each request. */
export async function compareWarmRequests(setup: Setup, builds: Plans, seconds: number): Promise<Part> {
  const sides = await open({ ...setup, functions: 1 }, 'warm', builds);
  await inEach(sides, (cluster) => cluster.register([{ name: 'warm', min: 1, max: 1, ...STUB }]));
  const sendOf = ({ caller }: BenchCluster): Send => caller.sender(() => '/function/warm');
  setup.bench.say(`${2 * seconds} s of warm requests, a rest, and a burst`);
  await inEach(sides, (cluster) => saturatingFor(seconds).run(sendOf(cluster)));
  const steady = await load(sides, 'warm requests, steady', saturatingFor(seconds), sendOf);
  await inEach(sides, (cluster) => cluster.pause(REST_MS));
  const rested = await load(sides, 'warm requests, rested', saturatingFor(BURST_SECONDS), sendOf);
  await inEach(sides, (cluster) => cluster.close());
  const part = withRatios('warm', { steady, rested });
  return {
    ...part,
    ok: part.rows.every(({ lost, refusedMs, achieved }) => lost + refusedMs.n + achieved === 0),
  };
}

/** Starts beside sandboxes that wait for the end of their grace period. Starting those is the warm-up. */
export async function compareBesideIdle(
  setup: Setup,
  builds: Plans,
  idle: number,
  rate: number,
  seconds: number,
): Promise<Part> {
  const sides = await open(
    { ...setup, functions: Math.min(setup.functions, Math.ceil(2 * rate * seconds)) },
    'idle',
    builds,
    idle,
  );
  const names = Array.from({ length: idle }, (_, n) => `idle-${n}`);
  setup.bench.say(`starting ${idle} sandboxes that stay idle`);
  await inEach(sides, async (cluster) => {
    await registerCold(cluster, names, { stableWindowMs: 1_000 });
    const send = cluster.caller.sender((n) => `/function/${names[n]}`);
    await concurrently([...names.keys()], IN_FLIGHT, async (n) => {
      const failure = await new Promise<string>((resolve) => send(n, resolve, 0));
      if (failure !== '') throw new BatonError('unavailable', `${names[n]} did not start: ${failure}`);
    });
  });
  await load(sides, 'settling', offering(rate, seconds));
  const steady = await load(sides, `${idle} idle`, offering(rate, seconds));
  await inEach(sides, (cluster) => cluster.close());
  return withRatios('idle', { steady });
}

export async function compareDataPlanes(
  setup: Setup,
  counts: readonly number[],
  callers: Callers,
): Promise<Part> {
  const plans = Object.fromEntries(counts.map((dataPlanes) => [dataPlanes, { dataPlanes }]));
  const sides = await open(setup, 'data-planes', plans);
  await Cycle.warmUp([...sides.values()], setup);
  await inEach(sides, (cluster) => cluster.untilAtZero());
  const rows = await load(sides, 'data planes', callers);
  await inEach(sides, (cluster) => cluster.close());
  return { ok: holds(rows), rows, figures: {}, text: '' };
}
