/**
 * Anonymous callers flood one function while leaders are killed, and another function's requests, calls and
 * ticks must not suffer. The queue has its smallest size, so that ten times each of its limits takes minutes.
 *
 * The flood has failing, delayed and synchronous calls, and the leader is killed about every seven seconds.
 * The flood takes turns with a baseline: the same requests to plain servers that use as much CPU time. So a
 * busy machine slows both sides alike.
 *
 *   neighbour  every request and asynchronous call of the other function succeeds, without a retry
 *   ticks      so does every tick of a schedule, and none is missed
 *   loads      the CPU use and the request rate of the baseline are within 20 % of the flood's
 *   slowdown   the p99 of the other function's requests, and of its calls, is within three times that of the
 *              baseline
 *   flood      of the delayed calls, the large calls and the synchronous requests, some are accepted and some
 *              are refused
 *   levels     the disk and the memory of NATS grow by less than a quarter and 32 MiB in the last third of
 *              the flood
 *   memory     NATS stays within the bound that the manual gives for the queue
 *   freed      `baton calls purge` removes all records of the flooded function
 *
 * The flood's records stay in the queue during the baseline, so `slowdown` misses a delay that stored records
 * alone cause. The check `res` ignores memory. A full run takes 8 minutes. A shortened one only reaches each
 * limit, and omits `levels`.
 */
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NATS_MEMORY_MIB } from '../../src/lib/host-memory.ts';
import { distribution } from '../../cluster/testbed/latencies.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import { memoryOf } from '../proc.ts';
import type { Scenario, ScenarioResult } from '../scenario.ts';
import {
  judgeFlood,
  judgeLevels,
  judgeLoads,
  judgeMemory,
  judgeSlowdown,
  latenciesIn,
  type Comparison,
  type Turn,
} from '../verifiers/neighbours.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { Flood, FLOODED, FLOODED_SOURCE, type FloodKind } from '../workloads/flood.ts';
import { Neighbour, type NeighbourLatencies } from '../workloads/neighbour.ts';
import { OutsideLoad } from '../workloads/outside-load.ts';
import { Turns } from '../workloads/turns.ts';
import { MIB } from '../../src/lib/quantities.ts';

const QUEUE = { maxMiB: 64, maxBacklog: 1_000 } as const;
/** The retention limits of that queue, from the manual. */
const KEPT = { mib: QUEUE.maxMiB * 0.4, calls: QUEUE.maxMiB * limits.keptCallsPerMebibyte } as const;
const NEIGHBOUR = 'neighbour';
const TICKER = 'ticker';
const TICK_MS = 1_000;
const CALM_MS = 5_000;
/** Of each phase, so that no single failover decides a p99. */
const LEAST_TURNS = 3;
const SAMPLE_MS = 500;
const TIMEOUT_MS = 60_000;
/** The manual's bound: Go's limit does not count the program's code, and is exceeded for moments. */
const NATS_BOUND_MIB = NATS_MEMORY_MIB * 1.25;
const REFUSALS = { delayed: 'backlog-full', large: 'backlog-full', synchronous: 'no-capacity' } as const;

/** It lasts until each of these counts has reached its goal. */
interface Phase {
  readonly kinds: readonly FloodKind[];
  readonly until: readonly (readonly [kind: FloodKind, count: 'sent' | 'accepted', goal: number])[];
  /** It ends at its goal instead of the end of a turn, and has no kill and no baseline. */
  readonly isBrief?: boolean;
}

/**
 * Delayed calls come last: they fill the function's share for good, and then no call is accepted and nothing
 * is evicted.
 */
function phases(factor: number): readonly Phase[] {
  return [
    { kinds: ['failing'], until: [['failing', 'accepted', factor * KEPT.mib]] },
    { kinds: ['small'], until: [['small', 'accepted', factor * KEPT.calls]] },
    // Each of these two kinds would leave no room for the other.
    { kinds: ['delayed'], until: [['delayed', 'accepted', 1]], isBrief: true },
    { kinds: ['large'], until: [['large', 'accepted', QUEUE.maxMiB / 8]], isBrief: true },
    {
      kinds: ['delayed', 'large', 'failing', 'synchronous'],
      until: [
        ['delayed', 'sent', factor * QUEUE.maxBacklog],
        ['large', 'sent', factor * QUEUE.maxMiB],
      ],
    },
  ];
}

export const neighbours: Scenario = {
  name: 'neighbours',
  about: 'one function is flooded through leader kills, and another must not suffer',
  plan: { dataPlanes: 2, workers: 2, isolation: 'none', queue: QUEUE },

  async play(world) {
    const play = await Play.open(world, { functions: 1, sandboxes: 1, ratePerSecond: 10 });
    const [flood, neighbour] = [new Flood(play), new Neighbour(play, NEIGHBOUR)];
    const outside = new OutsideLoad();
    try {
      await outside.start();
      return await playFlood(play, flood, neighbour, outside);
    } finally {
      outside.close();
      await Promise.all([flood.close(), neighbour.close()]);
      await play.stop();
    }
  },
};

async function playFlood(
  play: Play,
  flood: Flood,
  neighbour: Neighbour,
  outside: OutsideLoad,
): Promise<ScenarioResult> {
  const { stage, world } = play;
  await deploy(play);
  const tickingMs = Date.now();
  const { count, faultsMs, isShort = false } = world.options;
  const isFull = count === undefined && faultsMs === undefined && !isShort;
  const levels = { disk: [] as number[], memory: [] as number[] };
  const turns = new Turns(play, flood, outside);
  let isOver = false;
  const sample = async (): Promise<void> => {
    for (; !isOver; await stage.pause(SAMPLE_MS)) {
      levels.disk.push(diskMiB(play));
      levels.memory.push(memoryOf(stage.pid(stage.ids('nats')[0] ?? '') ?? 0));
    }
  };
  const latencies = await neighbour.during(() =>
    play.act(async () => {
      const sending = sendFlood(play, flood, turns, isFull ? 10 : 1).finally(() => (isOver = true));
      await Promise.all([sending, sample()]);
    }),
  );
  const kills = turns.flooded.length + turns.baseline.length;
  const verdicts = {
    neighbour: verdict(
      neighbour.wrong,
      `${latencies.requests.length} requests and ${latencies.calls.length} calls succeeded`,
    ),
    ticks: await judgeTicks(play, tickingMs),
    loads: judgeLoads(turns),
    slowdown: judgeSlowdown(turns, latencies),
    flood: judgeFlood(flood.counts, REFUSALS),
    // A short flood ends when it reaches the limits, so disk and memory may grow until its end.
    ...(isFull && { levels: judgeLevels(levels) }),
    memory: judgeMemory(levels.memory, NATS_BOUND_MIB),
    freed: await judgePurge(play),
  };
  await Promise.all([flood.close(), neighbour.close()]);
  const result = await judge(play, {
    faults: kills,
    leaderChanges: kills,
    verdicts: () => verdicts,
    figures: { flood: flood.counts, turns: figuresOf(turns, latencies), levelsMiB: levels },
    // NATS caches blocks, and the heaps that held large bodies shrink slowly.
    unbounded: () => ['rssMiB'],
  });
  const lines = Object.entries(flood.counts).map(([kind, counts]) => `${kind}: ${JSON.stringify(counts)}`);
  return { ...result, summary: [...lines, ...result.summary] };
}

async function deploy(play: Play): Promise<void> {
  const { stage } = play;
  const file = join(stage.directory, 'flood.mjs');
  writeFileSync(file, FLOODED_SOURCE);
  // Its 16 slots are a tenth of the synchronous clients, which would wait for two seconds.
  const keys = ['min=1', 'max=1', 'concurrency=16', 'queueTimeout=1s'].flatMap((key) => ['--set', key]);
  await stage.baton('deploy', file, '--name', FLOODED, '--no-trial', ...keys);
  await play.deploy([NEIGHBOUR], { min: 1, max: 1 });
  await play.deploy([TICKER], { min: 1, max: 1, triggers: [{ every: `${TICK_MS}ms`, overlap: 'allow' }] });
  await play.untilSettled(TIMEOUT_MS);
  play.baseline = play.usage();
}

async function sendFlood(play: Play, flood: Flood, turns: Turns, factor: number): Promise<void> {
  for (const { kinds, until, isBrief = false } of phases(factor)) {
    const name = `flood of ${kinds.join(', ')}`;
    play.say(name);
    let last = { left: Infinity, atMs: 0 };
    const isReached = (): boolean => {
      const missing = until.map(([kind, count, goal]) => goal - (flood.counts[kind]?.[count] ?? 0));
      const left = missing.reduce((sum, count) => sum + Math.max(0, Math.ceil(count)), 0);
      if (left < last.left) last = { left, atMs: play.chronicle.now() };
      if (play.chronicle.now() - last.atMs > TIMEOUT_MS)
        throw new BatonError('unavailable', `the ${name} has stalled: ${JSON.stringify(flood.counts)}`);
      play.note(`${name}: ${left} to go`);
      return left === 0;
    };
    if (isBrief) await flood.send(kinds, isReached);
    else for (let turn = 0; turn < LEAST_TURNS || !isReached(); turn++) await turns.playPair(kinds);
  }
}

/** The calls of the ticks that were due since `sinceMs` have all succeeded. */
async function judgeTicks({ stage }: Play, sinceMs: number): Promise<Verdict> {
  const untilMs = Date.now();
  const due = Math.floor((untilMs - sinceMs) / TICK_MS);
  await stage.pause(CALM_MS);
  const query = { function: TICKER, failed: false, limit: limits.callRows, before: 0 };
  const { rows } = await stage.api.call('listCalls', query);
  // A tick that was due at the end may be enqueued a little later.
  const ticks = rows.filter(
    ({ createdAt }) => Date.parse(createdAt) >= sinceMs && Date.parse(createdAt) <= untilMs + TICK_MS / 2,
  );
  const succeeded = ticks.filter(({ state }) => state === 'succeeded').length;
  const text = `${succeeded} ticks succeeded, at least ${due} were due`;
  return verdict(succeeded < due ? [text] : [], text);
}

async function judgePurge({ stage, chronicle }: Play): Promise<Verdict> {
  const storedMiB = async (): Promise<number> =>
    ((await stage.api.call('getStatus', {})).queue?.bytes ?? NaN) / MIB;
  const [before, beganMs] = [await storedMiB(), chronicle.now()];
  await stage.baton('calls', 'purge', FLOODED);
  const tookMs = Math.round(chronicle.now() - beganMs);
  const after = await storedMiB();
  const { rows } = await stage.api.call('getQueueUsage', { function: FLOODED });
  const text = `baton calls purge: ${before.toFixed(1)} → ${after.toFixed(1)} MiB in ${tookMs} ms`;
  return verdict([...(after < 2 ? [] : [text]), ...rows.map((row) => `left: ${JSON.stringify(row)}`)], text);
}

function diskMiB({ stage }: Play): number {
  const directory = join(stage.directory, stage.ids('nats')[0] ?? '', 'data');
  const sizes = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    (path) => statSync(join(directory, path), { throwIfNoEntry: false })?.size ?? 0,
  );
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / MIB);
}

/** Each turn, with the neighbour's latencies in it. */
function figuresOf({ baseline, flooded }: Comparison, { requests, calls }: NeighbourLatencies): object {
  const rowOf = (turn: Turn): object => ({
    ...turn,
    requestsMs: distribution(latenciesIn([turn], requests)),
    callsMs: distribution(latenciesIn([turn], calls)),
  });
  return { baseline: baseline.map(rowOf), flooded: flooded.map(rowOf) };
}
