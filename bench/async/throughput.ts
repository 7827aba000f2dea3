/** The rates of a queue, its CPU, and the time to a single result, in alternating rounds with a baseline. */
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { registerFunctions } from '../failover/cluster.ts';
import type { ClusterPlan } from '../lib/cluster.ts';
import { median } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { BullMq } from './bullmq/bullmq.ts';
import { SUBMITS_IN_FLIGHT, type Contender } from './contender.ts';
import { Queue } from './queue.ts';
import { rowOf, timeMs, type Row } from './row.ts';

const NAME = 'work';
const SINGLE_CALLS = 100;

interface Sample {
  readonly perSecond: number;
  /** By the kind of process. */
  readonly cpuUsPerCall: Readonly<Record<string, number>>;
}

interface Round {
  readonly submit: Sample;
  readonly drain: Sample;
  readonly whole: Sample;
  /** Each caller waits for its result before it submits the next call. */
  readonly awaited: Sample;
  /** The median from the submit of a single call to its result. */
  readonly resultMs: number;
}

interface System {
  readonly name: string;
  readonly queue: Contender;
  readonly rounds: Round[];
}

const cpuMsOf = ({ cpuUsPerCall }: Sample): number =>
  Object.values(cpuUsPerCall).reduce((sum, us) => sum + us, 0) / 1_000;

const FIGURES: readonly (readonly [name: string, unit: string, of: (round: Round) => number])[] = [
  ['calls submitted and completed', '/s', ({ whole }) => whole.perSecond],
  ['CPU for each of them', 'ms', ({ whole }) => cpuMsOf(whole)],
  ['submits', '/s', ({ submit }) => submit.perSecond],
  ['calls completed from a backlog', '/s', ({ drain }) => drain.perSecond],
  ['calls whose callers wait', '/s', ({ awaited }) => awaited.perSecond],
  ['CPU for each of those', 'ms', ({ awaited }) => cpuMsOf(awaited)],
  ['a single call, until its result', 'ms', ({ resultMs }) => resultMs],
];

/** @param before the `baton.js` of the build that is the baseline; undefined: BullMQ is */
export async function measureThroughput(
  bench: Bench,
  { calls, rounds }: { readonly calls: number; readonly rounds: number },
  before: string | undefined,
): Promise<Row[]> {
  const baseline: System =
    before === undefined
      ? { name: 'BullMQ', queue: await BullMq.open(bench), rounds: [] }
      : await openBaton(bench, 'before', { program: before });
  const own = before === undefined ? [await openBaton(bench, '1 server', { nats: 1 })] : [];
  own.push(await openBaton(bench, '3 servers', {}));
  const systems = [baseline, ...own];
  bench.say('warming up');
  for (const { queue } of systems) await playRound(queue, calls);
  for (let round = 1; round <= rounds; round++) {
    bench.say(`throughput: round ${round} of ${rounds}`);
    for (const system of systems) system.rounds.push(await playRound(system.queue, calls));
  }
  for (const { queue } of systems) await queue.demandNoFailure().finally(() => queue.close());
  return own.flatMap((system) => rowsOf(system, baseline));
}

async function openBaton(bench: Bench, name: string, plan: ClusterPlan): Promise<System> {
  const queue = await Queue.open(bench, name.replace(' ', '-'), plan);
  await registerFunctions(queue.cluster, [], [NAME]);
  return { name, queue, rounds: [] };
}

function rowsOf(system: System, baseline: System): Row[] {
  return FIGURES.map(([name, unit, of], at) => {
    const values = system.rounds.map(of);
    const baselines = baseline.rounds.map(of);
    return rowOf({
      name: `${system.name}: ${name}`,
      unit,
      value: median(values),
      against: baseline.name,
      baseline: median(baselines),
      // The first row also has the whole rounds, with the CPU of each kind of process.
      details: { values, baselines, ...(at === 0 && { baton: system.rounds, other: baseline.rounds }) },
    });
  });
}

async function playRound(queue: Contender, calls: number): Promise<Round> {
  await queue.setPaused(NAME, true);
  const submit = await sample(queue, calls, () => queue.submitMany(NAME, calls));
  await queue.untilOpen((open) => open === calls);
  const drain = await sample(queue, calls, async () => {
    await queue.setPaused(NAME, false);
    await queue.untilOpen((open) => open === 0);
  });
  const whole = await sample(queue, calls, async () => {
    await queue.submitMany(NAME, calls);
    await queue.untilOpen((open) => open === 0);
  });
  const awaited = await sample(queue, calls, () =>
    concurrently(Array.from({ length: calls }).keys(), SUBMITS_IN_FLIGHT, (n) =>
      queue.submitAndWait(NAME, n),
    ),
  );
  const singlesMs: number[] = [];
  for (let n = 0; n < SINGLE_CALLS; n++) singlesMs.push(await timeMs(() => queue.submitAndWait(NAME, n)));
  return { submit, drain, whole, awaited, resultMs: median(singlesMs) };
}

async function sample(queue: Contender, calls: number, work: () => Promise<unknown>): Promise<Sample> {
  const used = (): Record<string, number> => {
    const { user, system } = process.cpuUsage();
    const usOf = (pids: readonly number[]): number => pids.reduce((sum, pid) => sum + cpuUs(pid), 0);
    const kinds = Object.entries(queue.pids()).map(([kind, pids]) => [kind, usOf(pids)] as const);
    return { client: user + system, ...Object.fromEntries(kinds) };
  };
  const before = used();
  const tookMs = await timeMs(work);
  const cpu = Object.entries(used()).map(([kind, us]) => [
    kind,
    Math.round((us - (before[kind] ?? 0)) / calls),
  ]);
  return { perSecond: Math.round((calls / tookMs) * 1_000), cpuUsPerCall: Object.fromEntries(cpu) };
}
