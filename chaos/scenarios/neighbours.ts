/**
 * Anonymous callers flood one function while leaders are killed, and another function's requests, calls and ticks must not suffer. The queue
 * has its smallest size, so that ten times each of its limits takes minutes.
 */
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NATS_MEMORY_MIB } from '../../src/lib/host-memory.ts';
import { distribution, type Distribution } from '../../cluster/testbed/latencies.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { killLeader } from '../faults/outages.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import { cpuTicks, memoryOf } from '../proc.ts';
import type { Scenario, ScenarioResult } from '../scenario.ts';
import {
  busyShare,
  judgeFlood,
  judgeLevels,
  judgeMemory,
  judgeSlowdown,
  type CpuSample,
  type Span,
} from '../verifiers/neighbours.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { Flood, FLOODED, FLOODED_SOURCE, type FloodKind } from '../workloads/flood.ts';
import { Neighbour } from '../workloads/neighbour.ts';

const MIB = 1_048_576;
const QUEUE = { maxMiB: 64, maxBacklog: 1_000 } as const;
/** The retention limits of that queue, from the manual. */
const KEPT = { mib: QUEUE.maxMiB * 0.4, calls: QUEUE.maxMiB * limits.keptCallsPerMebibyte } as const;
const NEIGHBOUR = 'neighbour';
const TICKER = 'ticker';
const TICK_MS = 1_000;
const CALM_MS = 5_000;
const BETWEEN_KILLS_MS = 8_000;
/** At the same interval as during the flood, and enough of them that the p99 of calls includes a failover there too. */
const CALM_KILLS = 6;
const SAMPLE_MS = 500;
/** Shorter than a failover, and five clock ticks of each core. */
const CPU_SAMPLE_MS = 50;
const TIMEOUT_MS = 60_000;
/** The manual's bound: Go's limit does not count the program's code, and is exceeded for moments. */
const NATS_BOUND_MIB = NATS_MEMORY_MIB * 1.25;
const REFUSALS = { delayed: 'backlog-full', large: 'backlog-full', synchronous: 'no-capacity' } as const;

/** It lasts until each of these counts has reached its goal. */
interface Phase {
  readonly kinds: readonly FloodKind[];
  readonly until: readonly (readonly [kind: FloodKind, count: 'sent' | 'accepted', goal: number])[];
}

/** Delayed calls come last: they fill the function's share for good, and then no call is accepted and nothing is evicted. */
function phases(factor: number): readonly Phase[] {
  return [
    { kinds: ['failing'], until: [['failing', 'accepted', factor * KEPT.mib]] },
    { kinds: ['small'], until: [['small', 'accepted', factor * KEPT.calls]] },
    // Each of these two kinds would leave no room for the other.
    { kinds: ['delayed'], until: [['delayed', 'accepted', 1]] },
    { kinds: ['large'], until: [['large', 'accepted', QUEUE.maxMiB / 8]] },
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
    try {
      return await playFlood(play, flood, neighbour);
    } finally {
      await Promise.all([flood.close(), neighbour.close()]);
      await play.stop();
    }
  },
};

async function playFlood(play: Play, flood: Flood, neighbour: Neighbour): Promise<ScenarioResult> {
  const { stage, world } = play;
  await deploy(play);
  const tickingMs = Date.now();
  const random = world.random.fork('strikes');
  play.say('measuring without a flood');
  const calm = await neighbour.during(async () => {
    for (let kill = 0; kill < CALM_KILLS; kill++) {
      await stage.pause(BETWEEN_KILLS_MS);
      await killLeader(play, random);
    }
  });
  const { count, faultsMs, isShort = false } = world.options;
  const isFull = count === undefined && faultsMs === undefined && !isShort;
  const levels = { disk: [] as number[], memory: [] as number[] };
  let [kills, isOver] = [0, false];
  const strike = async (): Promise<void> => {
    do {
      await stage.pause(BETWEEN_KILLS_MS);
      await killLeader(play, random);
      kills++;
    } while (!isOver);
  };
  const sample = async (): Promise<void> => {
    for (; !isOver; await stage.pause(SAMPLE_MS)) {
      levels.disk.push(diskMiB(play));
      levels.memory.push(memoryOf(stage.pid(stage.ids('nats')[0] ?? '') ?? 0));
    }
  };
  const [flooded, cpu] = await withCpuSamples(
    play,
    neighbour.during(() =>
      play.act(async () => {
        const tasks = [sendFlood(play, flood, isFull ? 10 : 1, () => isOver), strike(), sample()];
        await Promise.all(tasks.map((task) => task.finally(() => (isOver = true))));
      }),
    ),
  );
  const latencyMs = (['requests', 'calls'] as const).map((what) => ({
    what,
    calm: latenciesOf(calm[what]),
    flooded: latenciesOf(flooded[what]),
  }));
  const p99s = latencyMs.map((row) => ({
    what: row.what,
    calmMs: row.calm.p99,
    floodedMs: row.flooded.p99,
    spans: flooded[row.what],
  }));
  const verdicts = {
    neighbour: verdict(
      neighbour.wrong,
      latencyMs.map((row) => `${row.flooded.n} ${row.what} succeeded`).join(', '),
    ),
    ticks: await judgeTicks(play, tickingMs),
    slowdown: judgeSlowdown(p99s, cpu),
    flood: judgeFlood(flood.counts, REFUSALS),
    // A short flood ends when it reaches the limits, so disk and memory may grow until its end.
    ...(isFull && { levels: judgeLevels(levels) }),
    memory: judgeMemory(levels.memory, NATS_BOUND_MIB),
    freed: await judgePurge(play),
  };
  await Promise.all([flood.close(), neighbour.close()]);
  const result = await judge(play, {
    faults: kills + CALM_KILLS,
    leaderChanges: kills + CALM_KILLS,
    verdicts: () => verdicts,
    figures: { flood: flood.counts, neighbour: latencyMs, busyShare: busyShare(cpu), levelsMiB: levels },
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

async function sendFlood(play: Play, flood: Flood, factor: number, isAborted: () => boolean): Promise<void> {
  for (const { kinds, until } of phases(factor)) {
    const name = `flood of ${kinds.join(', ')}`;
    play.say(name);
    let last = { left: Infinity, atMs: 0 };
    const isOver = (): boolean => {
      const missing = until.map(([kind, count, goal]) => goal - (flood.counts[kind]?.[count] ?? 0));
      const left = missing.reduce((sum, count) => sum + Math.max(0, Math.ceil(count)), 0);
      if (left < last.left) last = { left, atMs: play.chronicle.now() };
      if (play.chronicle.now() - last.atMs > TIMEOUT_MS)
        throw new BatonError('unavailable', `the ${name} has stalled: ${JSON.stringify(flood.counts)}`);
      play.note(`${name}: ${left} to go`);
      return isAborted() || left === 0;
    };
    await flood.send(kinds, isOver);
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

const latenciesOf = (spans: readonly Span[]): Distribution =>
  distribution(spans.map(({ fromMs, toMs }) => toMs - fromMs));

async function withCpuSamples<T>({ chronicle }: Play, work: Promise<T>): Promise<[T, CpuSample[]]> {
  const samples: CpuSample[] = [];
  let [fromMs, before] = [chronicle.now(), cpuTicks()];
  const timer = setInterval(() => {
    const [toMs, after] = [chronicle.now(), cpuTicks()];
    samples.push({ fromMs, toMs, busy: after.busy - before.busy, idle: after.idle - before.idle });
    [fromMs, before] = [toMs, after];
  }, CPU_SAMPLE_MS);
  return [await work.finally(() => clearInterval(timer)), samples];
}
