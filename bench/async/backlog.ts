/**
 * The effect of one function's backlog on other functions, and on a failover. The function runs 100 calls at
 * a time, for a second each.
 */
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { prng } from '../../src/lib/prng.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { registerFunctions } from '../failover/cluster.ts';
import { loseLeader, type FaultRow } from '../failover/fault.ts';
import { FailoverLoad } from '../failover/load.ts';
import { Records } from '../failover/records.ts';
import { distribution, type Distribution } from '../lib/figures.ts';
import { poissonArrivals, runOpenLoop } from '../../cluster/testbed/load.ts';
import type { Bench } from '../lib/program.ts';
import type { Queue } from './queue.ts';
import { rowOf, type Row } from './row.ts';

const SLOW = 'slow';
const SLOW_CALL = `${SLOW}?busyMs=1000`;
const OTHER = 'other';
const WARM = 'warm';
const CALLS_PER_SECOND = 20;
/** The load of `bench -- failover`. Each cold function has scaled to zero before its next turn. */
const LOAD = { warmPerSecond: 500, coldPerSecond: 50 } as const;
const COLD_FUNCTIONS = 1_000;

export interface BacklogPlan {
  readonly backlog: number;
  readonly seconds: number;
  readonly kills: number;
}

interface Neighbours {
  readonly startMs: Distribution;
  readonly warmMs: Distribution;
}

export async function measureBacklog(bench: Bench, queue: Queue, plan: BacklogPlan): Promise<Row[]> {
  const { backlog, seconds } = plan;
  const coldFunctions = Array.from({ length: COLD_FUNCTIONS }, (_, i) => `cold-${i + 1}`);
  await registerFunctions(queue.cluster, coldFunctions, [SLOW, OTHER, WARM]);
  bench.say('warming up');
  await queue.submitMany(OTHER, Math.ceil(backlog / 10));
  await queue.untilOpen((open) => open === 0);
  await neighbours(queue, seconds / 3);
  bench.say('backlog: the usual latencies');
  const usual = await neighbours(queue, seconds);
  await topUp(queue, backlog);
  bench.say(`backlog: the latencies with ${backlog} waiting calls`);
  const loaded = await neighbours(queue, seconds);
  await topUp(queue, backlog);
  const { faults, served } = await failovers(bench, queue, coldFunctions, plan.kills);
  const coldMs = distribution(faults.map(({ firstColdStartMs }) => firstColdStartMs));
  const leaderMs = distribution(faults.map(({ newLeaderMs }) => newLeaderMs));
  const compared = (name: string, key: keyof Neighbours, at: 'p50' | 'p99'): Row =>
    rowOf({
      name: `${name} ${at}, ${backlog} waiting`,
      unit: 'ms',
      value: loaded[key][at],
      against: 'no backlog',
      baseline: usual[key][at],
      details: { usual: usual[key], loaded: loaded[key] },
    });
  return [
    compared('start of another function’s call', 'startMs', 'p50'),
    compared('warm request', 'warmMs', 'p99'),
    ...(['p50', 'p99'] as const).map((at) =>
      rowOf({
        name: `failover to first cold start ${at}, ${backlog} waiting`,
        unit: 'ms',
        value: coldMs[at],
        against: 'new leader',
        baseline: leaderMs[at],
        details: at === 'p50' ? { faults } : coldMs,
      }),
    ),
    served,
  ];
}

async function topUp(queue: Queue, backlog: number): Promise<void> {
  // The second pass replaces the calls that ran during the first.
  for (let pass = 0; pass < 2; pass++)
    await queue.submitMany(SLOW_CALL, Math.max(0, backlog - (await queue.untilOpen(() => true))));
}

/** Warm requests, and asynchronous calls of a function that responds at once. */
async function neighbours(queue: Queue, seconds: number): Promise<Neighbours> {
  const random = prng('neighbours');
  const arrivals = (perSecond: number): number[] =>
    poissonArrivals(random, perSecond, Math.ceil(perSecond * seconds));
  const ids: string[] = [];
  const [warm, submits] = await Promise.all([
    runOpenLoop(
      arrivals(LOAD.warmPerSecond),
      queue.cluster.caller.sender(() => `/function/${WARM}`),
    ),
    runOpenLoop(arrivals(CALLS_PER_SECOND), (n, onEnd) => {
      void queue
        .submit(OTHER, n)
        .then((id) => (ids.push(id), ''), String)
        .then(onEnd);
    }),
  ]);
  demandNone([...warm.failures.keys(), ...submits.failures.keys()]);
  const tookMs = await Promise.all(ids.map((id) => queue.tookMs(id)));
  return { startMs: distribution(tookMs), warmMs: distribution([...warm.latenciesMs]) };
}

async function failovers(
  { say, atEnd }: Bench,
  queue: Queue,
  coldFunctions: readonly string[],
  kills: number,
): Promise<{ readonly faults: FaultRow[]; readonly served: Row }> {
  const { cluster } = queue;
  const load = new FailoverLoad({ coldFunctions, cluster, warmFunctions: [WARM], ...LOAD });
  const world = {
    load,
    cluster,
    records: new Records(cluster),
    random: prng('failover'),
    kind: 'kill',
    beganMs: systemClock.now(),
  } as const;
  atEnd(async () => load.halt());
  load.start();
  await sleep(systemClock, 2_000);
  const rows: FaultRow[] = [];
  while (rows.length < kills) {
    say(`backlog: kill ${rows.length + 1} of ${kills}`);
    // The leader that is killed has indexed the backlog, and runs its calls.
    await queue.untilOpen((open) => open > 0);
    rows.push(await loseLeader(world, rows.length + 1));
  }
  await load.stop();
  const sent = load.warm.sent + load.cold.sent;
  const served = rowOf({
    name: 'requests served during these failovers',
    unit: 'requests',
    value: sent - load.warm.failed - load.cold.failed,
    against: 'sent',
    baseline: sent,
    ok: load.warm.failed + load.cold.failed === 0,
    details: { failures: load.failures },
  });
  return { served, faults: rows };
}

function demandNone([failure]: readonly string[]): void {
  if (failure !== undefined) throw new BatonError('unavailable', `a request failed: ${failure}`);
}
