/**
 * Time and memory per waiting call, with a backlog and with a tenth of it. Linear growth keeps them constant.
 */
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { registerFunctions } from '../failover/cluster.ts';
import { rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import type { Queue } from './queue.ts';
import { rowOf, timeMs, type Row } from './row.ts';

const NAME = 'work';
const SETTLE_MS = 1_500;
const WHOLE_TIMEOUT_MS = 60_000;
const FIGURES = {
  submitUs: ['time to submit', 'µs per call'],
  completeUs: ['time to complete', 'µs per call'],
  rebuildUs: ['time for a new leader to index', 'µs per call'],
  leaderKiB: ['memory of the leader', 'KiB per call'],
  natsKiB: ['memory of all NATS servers', 'KiB per call'],
} as const;

type Costs = Readonly<Record<keyof typeof FIGURES, number>>;

export async function measureScale({ say }: Bench, queue: Queue, waiting: number): Promise<Row[]> {
  const few = Math.ceil(waiting / 10);
  const sampled = Math.ceil(few / 3);
  await registerFunctions(queue.cluster, [], [NAME]);
  const natsMiB = (): number =>
    queue.cluster.ids('nats').reduce((sum, id) => sum + rssMiB(queue.cluster.runningPid(id)), 0);
  const emptyMiB = natsMiB();
  say('warming up');
  await queue.submitMany(NAME, sampled);
  await queue.untilOpen((open) => open === 0);
  await queue.setPaused(NAME, true);
  let open = 0;
  const costsAt = async (size: number): Promise<Costs> => {
    say(`scale: ${size} waiting calls`);
    const submitUs = (1_000 * (await timeMs(() => queue.submitMany(NAME, size - open)))) / (size - open);
    await queue.untilOpen((count) => count === size);
    const natsKiB = (1_024 * (natsMiB() - emptyMiB)) / size;
    const rebuilt = await rebuild(queue, size);
    await queue.setPaused(NAME, false);
    const tookMs = await timeMs(
      async () => (open = await queue.untilOpen((count) => count <= size - sampled)),
    );
    const completeUs = (1_000 * tookMs) / (size - open);
    await queue.setPaused(NAME, true);
    // Until the running calls have ended.
    await sleep(systemClock, SETTLE_MS);
    open = await queue.untilOpen(() => true);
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
    });
  });
}

/** Kills the leader. The index is the growth of its successor, which held no calls as a follower. */
async function rebuild(queue: Queue, size: number): Promise<Pick<Costs, 'rebuildUs' | 'leaderKiB'>> {
  const { cluster } = queue;
  const { id: leader } = await cluster.untilWhole(WHOLE_TIMEOUT_MS);
  const beforeMiB = new Map(cluster.ids('replica').map((id) => [id, rssMiB(cluster.runningPid(id))]));
  const tookMs = await timeMs(async () => {
    await cluster.kill(leader);
    await queue.untilOpen((open) => open === size);
  });
  cluster.launch(leader);
  const { id: next } = await cluster.untilWhole(WHOLE_TIMEOUT_MS);
  const grownMiB = rssMiB(cluster.runningPid(next)) - (beforeMiB.get(next) ?? 0);
  return { rebuildUs: (1_000 * tookMs) / size, leaderKiB: (1_024 * grownMiB) / size };
}
