/**
 * Asynchronous calls while leaders, data planes, workers and NATS servers are killed in turn, and once all
 * processes together. Some bodies and results are large. The function records its runs in a file, and
 * chaos/verifiers/calls.ts compares them with the calls' final states and with the kills.
 *
 * It submits at least 20,000 calls, of which some are delayed, canceled, retried, dead letters or 18 s long.
 * One in 100 has a body of 900 KiB, and as many have such a result.
 *
 *   ends      every call that got a 202 has exactly one final state, and no attempt ran twice
 *   repeats   a call ran again only after a 5xx, or after a kill of its worker or of any data plane
 *   outcomes  each success and failure made exactly one call to `onSuccess` or `onFailure`
 *   memory    after a full collection, a data plane or a replica uses at most 16 MiB more than before
 *
 * The check `res` follows that collection. It ignores the memory of NATS and the workers' ports.
 */
import { isBatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { drawn } from '../draw.ts';
import { Extent } from '../extent.ts';
import { killDataPlane, killLeader, killWorker } from '../faults/outages.ts';
import { judge } from '../judgement.ts';
import { liveMemory } from '../live-memory.ts';
import { Play } from '../play.ts';
import type { Scenario, ScenarioResult } from '../scenario.ts';
import { explainRuns, wrongEnds, wrongOutcomes } from '../verifiers/calls.ts';
import { diedInHand, diedWithSandbox } from '../verifiers/excuses.ts';
import type { Failure } from '../verifiers/ledger.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { CallClients } from '../workloads/calls.ts';
import { RunJournal } from '../workloads/run-journal.ts';

const CALLS = 20_000;
const CALM_MS = { least: 1_000, spread: 2_000 } as const;
const DOWN_MS = { least: 700, spread: 2_300 } as const;
const RECOVERY_TIMEOUT_MS = 60_000;
const DRAIN_TIMEOUT_MS = 180_000;
const POLL_MS = 250;
/** For compiled code and the connections' buffers. */
const SPARE_MIB = 16;

/** Kills never use up the attempts. */
const RETRIES = { attempts: 20, backoff: '200ms', maxBackoff: '2s' } as const;
const FUNCTIONS = {
  outcomes: { min: 1, max: 1, async: RETRIES },
  plain: { min: 2, max: 2, async: RETRIES },
  limited: { min: 2, max: 2, concurrency: 16, async: RETRIES },
  chained: { min: 1, max: 1, async: { ...RETRIES, onSuccess: 'outcomes', onFailure: 'outcomes' } },
} as const;
const SHARES = ['plain', 'plain', 'plain', 'plain', 'limited', 'chained'];

export const asyncCalls: Scenario = {
  name: 'async',
  about: 'asynchronous calls while every kind of process is killed',
  // A jail would hide the journal from the function.
  plan: { nats: 3, dataPlanes: 2, workers: 2, isolation: 'none', hasCollectors: true },

  async play(world) {
    const play = await Play.open(world, { functions: 1, sandboxes: 2, ratePerSecond: 10 });
    const clients = new CallClients(play);
    try {
      return await playCalls(play, clients);
    } finally {
      await clients.close();
      await play.stop();
    }
  },
};

async function playCalls(play: Play, clients: CallClients): Promise<ScenarioResult> {
  const { stage, chronicle, world } = play;
  const journal = new RunJournal(play);
  await journal.deploy(FUNCTIONS);
  await play.untilSettled(RECOVERY_TIMEOUT_MS);
  await untilQueueServes(play);
  play.baseline = play.usage();
  const memoryBefore = await liveMemory(stage);
  clients.start(SHARES, world.random.fork('calls'));

  const { count, faultsMs, isShort = false } = world.options;
  const least = count === undefined && faultsMs === undefined && !isShort ? CALLS : 1;
  const extent = new Extent(world.options, { kind: 'times', count: 1 }, 'round', () => chronicle.now());
  const random = world.random.fork('strikes');
  let rounds = 0;
  await play.act(async () => {
    for (; extent.goesOn(rounds) || (clients.accepted.size < least && clients.wrong.length === 0); rounds++)
      for (const strike of strikesOf(play, rounds, random)) {
        play.say(`round ${rounds + 1}, ${clients.accepted.size} calls`);
        await stage.pause(drawn(random, CALM_MS));
        await strike();
      }
  });
  await clients.stop();
  await play.act(() => untilDrained(play));
  const { verdicts, figures, summary } = await judgeCalls(play, clients, journal, least);
  await clients.close();
  const memory = judgeMemory(memoryBefore, await liveMemory(stage));
  const result = await judge(play, {
    faults: 4 * extent.due(rounds) + 1,
    leaderChanges: rounds + 1,
    verdicts: () => ({ ...verdicts, memory }),
    figures,
    // NATS caches the results, and a worker has a port for each of the sandboxes that have moved to it.
    unbounded: (id) =>
      stage.ids('nats').includes(id) ? ['rssMiB'] : stage.ids('worker').includes(id) ? ['ports'] : [],
    isExcused: (failure) => isExcused(play, failure),
  });
  return { ...result, summary: [summary, ...result.summary] };
}

function judgeMemory(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): Verdict {
  const processes = Array.from(before, ([id, beforeMiB]) => {
    const afterMiB = after.get(id) ?? Number.POSITIVE_INFINITY;
    return {
      hasGrown: afterMiB > beforeMiB + SPARE_MIB,
      text: `${id} uses ${afterMiB} MiB, ${beforeMiB} before`,
    };
  });
  return verdict(
    processes.filter(({ hasGrown }) => hasGrown).map(({ text }) => text),
    processes.map(({ text }) => text).join('; '),
  );
}

function strikesOf(play: Play, round: number, random: Prng): (() => Promise<void>)[] {
  const { stage } = play;
  const nats = stage.ids('nats');
  const all = stage.members.map(({ id }) => id);
  return [
    () => killLeader(play, random),
    () => killDataPlane(play, random),
    () => killWorker(play, random),
    () => killWithQueue(play, 'nats-kill', [nats[round % nats.length] ?? ''], random),
    ...(round === 0 ? [() => killWithQueue(play, 'kill', all, random)] : []),
  ];
}

/** The fault lasts until the queue serves again. */
async function killWithQueue(play: Play, kind: string, ids: readonly string[], random: Prng): Promise<void> {
  const { stage } = play;
  await play.fault(kind, ids.join(', '), async () => {
    const pids = await stage.kill(...ids);
    await stage.pause(drawn(random, DOWN_MS));
    await Promise.all(ids.map((id) => stage.start(id)));
    await stage.untilServing();
    await untilQueueServes(play);
    await play.untilSettled(RECOVERY_TIMEOUT_MS);
    return `pids ${pids.join(', ')} killed and restarted`;
  });
}

function untilQueueServes(play: Play): Promise<unknown> {
  return play.stage.until('the queue serves', RECOVERY_TIMEOUT_MS, async () => {
    return (await openCalls(play)) !== undefined;
  });
}

async function untilDrained(play: Play): Promise<void> {
  let emptyPolls = 0;
  // An outcome is submitted just after its call has ended.
  await play.stage.until('all calls have ended', DRAIN_TIMEOUT_MS, async () => {
    const open = await openCalls(play);
    play.note(`waiting for ${open ?? 'the'} open calls`);
    emptyPolls = open === 0 ? emptyPolls + 1 : 0;
    await play.stage.pause(POLL_MS);
    return emptyPolls >= 8;
  });
}

/** Undefined: the queue or the leader's index is unavailable. */
async function openCalls({ stage }: Play): Promise<number | undefined> {
  try {
    const { queue } = await stage.api.call('getStatus', {});
    return queue?.state === 'ok' ? queue.backlog : undefined;
  } catch (error) {
    if (isBatonError(error)) return undefined;
    throw error;
  }
}

async function judgeCalls(
  play: Play,
  clients: CallClients,
  journal: RunJournal,
  least: number,
): Promise<{ verdicts: Record<string, Verdict>; figures: Record<string, unknown>; summary: string }> {
  play.say('reading the status of every call');
  const { runs, outcomes } = journal.read();
  const accepted = [...clients.accepted.keys()];
  const statuses = await clients.statuses(new Set([...accepted, ...runs.map(({ id }) => id)]));
  const largeResults = await clients.checkLargeResults(statuses);
  const shown = [...clients.shown, ...outcomes.map(({ of, state }) => [of, state] as const)];
  const history = { accepted, statuses, shown, runs };
  const { causes, wrong } = explainRuns(history, play.chronicle.faults);
  const chained = accepted.filter((id) => clients.accepted.get(id) === 'chained');
  const states: Record<string, number> = {};
  for (const id of accepted) {
    const state = statuses.get(id)?.state ?? 'lost';
    states[state] = (states[state] ?? 0) + 1;
  }
  const tooFew = accepted.length < least ? [`${accepted.length} of ${least} calls`] : [];
  const untouched = Object.keys(causes).every((cause) => cause === 'retry') ? ['no kill hit a run'] : [];
  return {
    verdicts: {
      ends: verdict(
        [...clients.wrong, ...tooFew, ...wrongEnds(history)],
        `${accepted.length} calls ended once`,
      ),
      repeats: verdict([...wrong, ...untouched], 'each repeated run has a cause'),
      outcomes: verdict(
        wrongOutcomes(chained, statuses, outcomes),
        `one for each of ${chained.length} calls`,
      ),
    },
    figures: { calls: accepted.length, largeResults, states, runs: runs.length, repeats: causes },
    summary: `${accepted.length} calls: ${JSON.stringify(states)}; ${largeResults} large results; ${runs.length} runs, repeats: ${JSON.stringify(causes)}`,
  };
}

/** Of the synchronous requests. */
function isExcused({ chronicle: { faults } }: Play, failure: Failure): boolean {
  const { dueMs, endMs } = failure;
  const wasAllDown = faults.some(
    ({ kind, fromMs, toMs }) => kind === 'kill' && fromMs <= endMs && dueMs <= toMs,
  );
  return wasAllDown || diedInHand(faults, failure) || diedWithSandbox(faults, failure);
}
