/** Time and memory per waiting call, with a backlog and with a tenth of it. Linear growth keeps them constant. */
import { setTimeout as delay } from 'node:timers/promises';
import { rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { until } from '../lib/until.ts';
import type { AsyncCluster } from './cluster.ts';
import { rowOf, timeMs, type Row } from './row.ts';

const NAME = 'work';
const SETTLE_MS = 1_500;
/** The cost per call may vary by this factor; quadratic growth would make it ten. */
const MOST = 1.5;
const FIGURES = {
  submitUs: ['time to submit', 'µs per call'],
  completeUs: ['time to complete', 'µs per call'],
  rebuildUs: ['time for a new leader to index', 'µs per call'],
  leaderKiB: ['memory of the leader', 'KiB per call'],
  natsKiB: ['memory of all NATS servers', 'KiB per call'],
} as const;

type Costs = Readonly<Record<keyof typeof FIGURES, number>>;

export async function measureScale({ say }: Bench, cluster: AsyncCluster, waiting: number): Promise<Row[]> {
  const few = Math.ceil(waiting / 10);
  const sampled = Math.ceil(few / 3);
  await cluster.processes.register([], [NAME]);
  const emptyMiB = cluster.rssMiB('nats');
  say('warming up');
  await cluster.submitMany(NAME, sampled);
  await cluster.untilOpen((open) => open === 0);
  await cluster.setPaused(NAME, true);
  let open = 0;
  const costsAt = async (size: number): Promise<Costs> => {
    say(`scale: ${size} waiting calls`);
    const submitUs = (1_000 * (await timeMs(() => cluster.submitMany(NAME, size - open)))) / (size - open);
    await cluster.untilOpen((count) => count === size);
    const natsKiB = (1_024 * (cluster.rssMiB('nats') - emptyMiB)) / size;
    const rebuilt = await rebuild(cluster, size);
    await cluster.setPaused(NAME, false);
    const tookMs = await timeMs(
      async () => (open = await cluster.untilOpen((count) => count <= size - sampled)),
    );
    const completeUs = (1_000 * tookMs) / (size - open);
    await cluster.setPaused(NAME, true);
    // Until the running calls have ended.
    await delay(SETTLE_MS);
    open = await cluster.untilOpen(() => true);
    return { submitUs, natsKiB, completeUs, ...rebuilt };
  };
  const [small, large] = [await costsAt(few), await costsAt(waiting)];
  return (Object.keys(FIGURES) as (keyof Costs)[]).map((key) => {
    const [name, unit] = FIGURES[key];
    return rowOf({
      name: `${name}, ${waiting} waiting`,
      unit,
      value: large[key],
      against: `${few} waiting`,
      baseline: small[key],
      most: MOST,
    });
  });
}

/** Kills the leader. The index is the growth of its successor, which held no calls as a follower. */
async function rebuild(cluster: AsyncCluster, size: number): Promise<Pick<Costs, 'rebuildUs' | 'leaderKiB'>> {
  const { processes } = cluster;
  const leader = await cluster.leader();
  const beforeMiB = new Map(processes.replicas.map((id) => [id, rssMiB(processes.pidOf(id))]));
  process.kill(processes.pidOf(leader), 'SIGKILL');
  const tookMs = await timeMs(async () => {
    await until(`${leader} has exited`, 10_000, async () => !processes.isRunning(leader) || undefined);
    await cluster.untilOpen((open) => open === size);
  });
  processes.launch(leader);
  const next = await cluster.leader();
  const grownMiB = rssMiB(processes.pidOf(next)) - (beforeMiB.get(next) ?? 0);
  return { rebuildUs: (1_000 * tookMs) / size, leaderKiB: (1_024 * grownMiB) / size };
}
