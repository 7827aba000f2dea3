/** Submits and completed calls a second, in alternating rounds with the bare work queue. */
import { median } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { BareQueue } from './bare-queue.ts';
import type { AsyncCluster, Role } from './cluster.ts';
import { rowOf, timeMs, type Row } from './row.ts';

const NAME = 'work';
const PHASES = {
  submit: { name: 'submits', least: 0.6 },
  drain: { name: 'calls completed from a backlog' },
  whole: { name: 'calls submitted and completed', least: 0.35 },
} as const;

type Phase = keyof typeof PHASES;

interface Sample {
  readonly perSecond: number;
  readonly cpuUsPerCall: Readonly<Record<string, number>>;
}

type Round = Readonly<Record<Phase, Sample>>;

export async function measureThroughput(
  { say, atEnd }: Bench,
  cluster: AsyncCluster,
  { calls, rounds }: { readonly calls: number; readonly rounds: number },
): Promise<Row[]> {
  await cluster.processes.register([], [NAME]);
  const queue = await BareQueue.open(cluster.config);
  atEnd(() => queue.close());
  const bare: Round[] = [];
  const baton: Round[] = [];
  say('warming up');
  await bareRound(cluster, queue, Math.ceil(calls / 2));
  await batonRound(cluster, calls);
  for (let round = 1; round <= rounds; round++) {
    say(`throughput: round ${round} of ${rounds}`);
    bare.push(await bareRound(cluster, queue, calls));
    baton.push(await batonRound(cluster, calls));
  }
  await queue.close();
  await cluster.demandNoFailure();
  return (Object.keys(PHASES) as Phase[]).map((phase) => {
    const [own, other] = [baton.map((round) => round[phase]), bare.map((round) => round[phase])];
    return rowOf({
      ...PHASES[phase],
      unit: '/s',
      value: median(own.map(({ perSecond }) => perSecond)),
      against: 'bare work queue',
      baseline: median(other.map(({ perSecond }) => perSecond)),
      details: { baton: own, bare: other },
    });
  });
}

async function bareRound(cluster: AsyncCluster, queue: BareQueue, calls: number): Promise<Round> {
  return {
    submit: await sample(cluster, calls, () => queue.submitMany(calls)),
    drain: await sample(cluster, calls, () => queue.complete(calls)),
    whole: await sample(cluster, calls, () => Promise.all([queue.submitMany(calls), queue.complete(calls)])),
  };
}

async function batonRound(cluster: AsyncCluster, calls: number): Promise<Round> {
  await cluster.setPaused(NAME, true);
  const submit = await sample(cluster, calls, () => cluster.submitMany(NAME, calls));
  await cluster.untilOpen((open) => open === calls);
  const drain = await sample(cluster, calls, async () => {
    await cluster.setPaused(NAME, false);
    await cluster.untilOpen((open) => open === 0);
  });
  const whole = await sample(cluster, calls, async () => {
    await cluster.submitMany(NAME, calls);
    await cluster.untilOpen((open) => open === 0);
  });
  return { submit, drain, whole };
}

async function sample(cluster: AsyncCluster, calls: number, work: () => Promise<unknown>): Promise<Sample> {
  const used = (): Record<Role | 'client', number> => {
    const { user, system } = process.cpuUsage();
    return { client: user + system, ...cluster.cpuUs() };
  };
  const before: Record<string, number> = used();
  const tookMs = await timeMs(work);
  const cpu = Object.entries(used()).map(([role, us]) => [
    role,
    Math.round((us - (before[role] ?? 0)) / calls),
  ]);
  return { perSecond: Math.round((calls / tookMs) * 1_000), cpuUsPerCall: Object.fromEntries(cpu) };
}
