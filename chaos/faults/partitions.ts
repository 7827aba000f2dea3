/**
 * Partitions under traffic. Each fault returns evidence that it held, waits for the expected reaction, and
 * repairs.
 */
import type { DataPlaneUrls } from '../../cluster/testbed/testbed.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { isBatonError } from '../../src/lib/errors.ts';
import { drawn, pick } from '../draw.ts';
import type { Lane } from '../network/wires.ts';
import type { Play } from '../play.ts';
import { cut, cutClient, isolate, lanesAround, narrow, slow, under, type Fault, type Way } from './links.ts';
import { untilWithdrawn } from './outages.ts';

/** Bound of the wait for the expected reaction; its duration is measured elsewhere. */
const FOLLOW_TIMEOUT_MS = 30_000;
const STEADY_TIMEOUT_MS = 20_000;
/** Many times longer than an election. */
const STEADY_MS = 2_000;
const LOOK_MS = 100;
const ASK_TIMEOUT_MS = 2_000;
/**
 * Together with the reconnect shorter than the suspicion interval, so that no worker may be declared dead.
 */
const CUT_MS = { least: 200, spread: 800 } as const;
/** A lease is three seconds. */
const AWAY_MS = { least: 500, spread: 4_000 } as const;
const FLAP_MS = { least: 300, spread: 400 } as const;

/**
 * A fault of the play, from the cut until the leader hears every worker again: after the repair connections
 * still have to be made. `happen` returns evidence of the reaction.
 */
async function during(play: Play, kind: string, fault: Fault, happen: () => Promise<string>): Promise<void> {
  await play.fault(kind, fault.target, async () => {
    let followed = '';
    const proof = await under(fault, async () => {
      followed = await happen();
    });
    await untilHeard(play);
    return `${proof}; ${followed}`;
  });
}

/** Isolates the leader's host: the others elect a new leader, and the old one stops leading. */
export async function partitionLeader(play: Play, random: Prng, way: Way): Promise<void> {
  const { stage, chronicle } = play;
  const { id, term } = chronicle.leader;
  const fault = isolate(stage.network, stage.network.hostOf(id), way, stage.signal);
  const beganMs = chronicle.now();
  await during(play, 'leader-partition', fault, async () => {
    const next = await play.untilLeaderAfter(term, FOLLOW_TIMEOUT_MS);
    await stage.until(`${id} no longer leads`, FOLLOW_TIMEOUT_MS, async () => {
      const status = await stage.status(id);
      return status !== undefined && status.role !== 'leader';
    });
    await stage.pause(drawn(random, CUT_MS));
    return `${next.id} leads term ${next.term} after ${Math.round(next.fromMs - beganMs)} ms`;
  });
  await stage.untilServing();
}

/** Waits until the leader has heard every worker again: otherwise two short silences would add up. */
async function untilHeard({ stage }: Play): Promise<void> {
  const fromMs = performance.now();
  await stage.until('every worker reports again', FOLLOW_TIMEOUT_MS, async () => {
    const led = await stage.leader();
    if (led === undefined) return false;
    const askedMs = performance.now();
    const { client } = stage.replica(led.id);
    const { rows } = await client.call('listWorkers', {}, ASK_TIMEOUT_MS).catch(orNobody);
    const heard = rows.filter(({ heardMsAgo }) => heardMsAgo < askedMs - fromMs);
    return heard.length === stage.ids('worker').length;
  });
}

/** It may have just stopped leading. */
function orNobody(error: unknown): { readonly rows: readonly { readonly heardMsAgo: number }[] } {
  if (isBatonError(error)) return { rows: [] };
  throw error;
}

/**
 * Isolates a follower for a while. It may ask for PreVotes, but must not raise its term or replace the
 * leader.
 */
export async function flapFollower(play: Play, random: Prng, way: Way): Promise<void> {
  const { stage, chronicle, observer } = play;
  const { id: leader, term } = chronicle.leader;
  const follower = pick(
    random,
    stage.ids('replica').filter((id) => id !== leader),
  );
  const undisturbed = (): void => {
    observer.read();
    const now = chronicle.leader;
    // On an overloaded machine there may have been a justified election.
    if (now.term !== term && now.id !== follower) return;
    const stoodFor = observer.candidacies.get(follower) ?? 0;
    if (stoodFor > term) throw new Error(`${follower} campaigned for term ${stoodFor} against ${leader}`);
  };
  const fault = isolate(stage.network, stage.network.hostOf(follower), way, stage.signal);
  await during(play, 'follower-flap', fault, async () => {
    const due = way === 'outward' ? 'follower' : 'pre-candidate';
    await stage.until(`${follower}, cut off ${way}, is ${due}`, FOLLOW_TIMEOUT_MS, async () => {
      return (await stage.status(follower))?.role === due;
    });
    await stage.pause(drawn(random, FLAP_MS));
    return `${follower} is ${due}`;
  });
  await stage.until(`${follower} follows`, FOLLOW_TIMEOUT_MS, async () => {
    undisturbed();
    const status = await stage.status(follower);
    const led = await stage.leader();
    return status?.role === 'follower' && status.leader === led?.id && status.term === led.term;
  });
  undisturbed();
}

/**
 * Isolates a data plane from its NATS server, for less than its lease or for more: it keeps serving warm
 * functions, and catches up afterwards.
 */
export async function partitionDataPlane(play: Play, random: Prng): Promise<void> {
  const { stage } = play;
  const id = pick(random, stage.ids('data-plane'));
  const fault = cutClient(stage.network, id, 'both', stage.signal);
  await during(play, 'data-plane-partition', fault, async () => {
    const servedBefore = play.ledger.servedVia(id);
    await stage.pause(drawn(random, AWAY_MS));
    const served = play.ledger.servedVia(id) - servedBefore;
    if (served === 0) throw new Error(`${id} served no requests while it was partitioned`);
    return `${served} requests served meanwhile`;
  });
  await stage.untilServing();
}

/** Which hosts still reach each other; all other pairs are cut, both ways. */
export interface Connectivity {
  readonly name: string;
  readonly links: readonly (readonly [string, string])[];
  /** Replicas that reach a majority: one of them must lead in the end. */
  readonly mayLead: readonly string[];
}

/** Hosts in any order, the leader's first. */
export const connectivities: readonly ((hosts: readonly string[]) => Connectivity)[] = [
  // Two followers do not hear the leader, but hear others that do.
  ([leader = '', a = '', b = '', c = '', d = '']) => ({
    name: 'two followers cut off from the leader',
    links: pairs([leader, a, b, c, d]).filter(([from, to]) => !(from === leader && (to === a || to === b))),
    mayLead: [leader],
  }),
  // The leader has lost its majority, and only one follower reaches a majority.
  ([leader = '', hub = '', ...others]) => ({
    name: 'all through one follower',
    links: [leader, ...others].map((other): [string, string] => [hub, other]),
    mayLead: [hub],
  }),
  // Each reaches its neighbours only, so those in the middle reach three of five.
  ([leader = '', a = '', b = '', c = '', d = '']) => ({
    name: 'in a row',
    links: [
      [a, leader],
      [leader, b],
      [b, c],
      [c, d],
    ],
    mayLead: [leader, b, c],
  }),
];

function pairs(hosts: readonly string[]): [string, string][] {
  return hosts.flatMap((from, i) => hosts.slice(i + 1).map((to): [string, string] => [from, to]));
}

/** Cuts some pairs of hosts: a replica that reaches a majority leads, and its term does not change. */
export async function partitionPartly(
  play: Play,
  connect: (typeof connectivities)[number],
  random: Prng,
): Promise<void> {
  const { stage, chronicle } = play;
  const { network } = stage;
  const { id, term } = chronicle.leader;
  const own = network.hostOf(id);
  const { name, links, mayLead } = connect([
    own,
    ...shuffled(
      random,
      network.hosts.filter((host) => host !== own),
    ),
  ]);
  const isLinked = (from: string, to: string): boolean =>
    links.some(([a, b]) => (a === from && b === to) || (a === to && b === from));
  const lanes: Lane[] = network.hosts.flatMap((from) =>
    network.hosts.filter((to) => to !== from && !isLinked(from, to)).map((to) => network.lane(from, to)),
  );
  const fault = cut(
    network,
    lanes,
    `${name}: ${links.map((link) => link.join('–')).join(' ')}`,
    stage.signal,
  );
  await during(play, 'partial-partition', fault, async () => {
    const steady = await untilSteady(play);
    if (!mayLead.includes(network.hostOf(steady.leader)))
      throw new Error(`${steady.leader} leads, but only a replica on host ${mayLead.join(' or ')} should`);
    return `${steady.leader} leads term ${steady.term} steadily, ${term} before`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
}

function shuffled<T>(random: Prng, list: readonly T[]): T[] {
  const drawnFrom = [...list];
  return list.flatMap(() => drawnFrom.splice(random.below(drawnFrom.length), 1));
}

/** Waits until there has been one leader, and no replica in a higher term, for a while. */
async function untilSteady({ stage, chronicle }: Play): Promise<{ leader: string; term: number }> {
  let seen = { leader: '', term: 0, sinceMs: 0 };
  return stage.until('a leader with a stable term', STEADY_TIMEOUT_MS, async () => {
    const answered = (await stage.statuses()).filter((status) => status !== undefined);
    const term = Math.max(...answered.map((status) => status.term));
    const leader = answered.find((status) => status.role === 'leader' && status.term === term)?.id ?? '';
    if (leader === '' || leader !== seen.leader || term !== seen.term)
      seen = { leader, term, sinceMs: chronicle.now() };
    await stage.pause(LOOK_MS);
    return leader !== '' && chronicle.now() - seen.sinceMs >= STEADY_MS && { leader, term };
  });
}

/**
 * Isolates a worker from its NATS server: its sandboxes keep serving and are replaced; the surplus is drained
 * when it is back.
 */
export async function partitionWorker(play: Play, random: Prng): Promise<void> {
  const { stage } = play;
  const worker = pick(random, busyWorkers(play));
  await cutOffWorker(play, worker, cutClient(stage.network, worker, 'both', stage.signal), stage.dataPlanes);
}

/** The same for a whole host with a worker, and without the leader. */
export async function partitionWorkerHost(play: Play, random: Prng): Promise<void> {
  const { stage, chronicle } = play;
  const { network } = stage;
  const away = network.hostOf(chronicle.leader.id);
  const worker = pick(
    random,
    busyWorkers(play).filter((id) => network.hostOf(id) !== away),
  );
  const host = network.hostOf(worker);
  const others = stage.dataPlanes.filter(({ id }) => network.hostOf(id) !== host);
  await cutOffWorker(play, worker, isolate(network, host, 'both', stage.signal), others);
}

function busyWorkers({ observer }: Play): string[] {
  observer.read();
  return [...observer.workers].filter(([, { ready }]) => ready.length > 0).map(([id]) => id);
}

/** @param informed data planes that the leader still reaches */
async function cutOffWorker(
  play: Play,
  worker: string,
  fault: Fault,
  informed: readonly DataPlaneUrls[],
): Promise<void> {
  const { observer } = play;
  const record = observer.workers.get(worker);
  await during(play, 'worker-partition', fault, async () => {
    // Earlier commands have reached it.
    observer.read();
    const lost = new Set(record?.ready.map(({ id }) => id));
    await untilWithdrawn(play, lost, informed);
    observer.read();
    const kept = record?.ready.filter(({ id }) => lost.has(id)).length ?? 0;
    if (kept < lost.size) throw new Error(`${worker} has ${kept} of its ${lost.size} sandboxes left`);
    return `${lost.size} sandboxes of ${worker} withdrawn, all of them alive`;
  });
  // Other functions scale at all times: they are checked at the end.
  await play.untilSettled(FOLLOW_TIMEOUT_MS, (name) => play.warmFunctions.includes(name));
}

/** Together with the way back shorter than an election timeout. */
const LATENCY_MS = { least: 20, spread: 30 } as const;
/** KB/s. */
const RATE = { least: 64, spread: 192 } as const;
const SLOW_MS = { least: 2_000, spread: 1_500 } as const;

/** Delays the traffic of a host, the leader's or another (`turn` even), or limits its rate. */
export async function slowHost(play: Play, random: Prng, turn: number): Promise<void> {
  const { stage, chronicle, observer } = play;
  const { network } = stage;
  const { id: leader, term } = chronicle.leader;
  const followers = stage.ids('replica').filter((id) => id !== leader);
  const replica = turn < 2 ? leader : pick(random, followers);
  const host = network.hostOf(replica);
  const lanes = lanesAround(
    network,
    host,
    network.hosts.filter((other) => other !== host),
    'both',
  );
  const latencyMs = drawn(random, LATENCY_MS);
  const fault =
    turn % 2 === 0
      ? slow(network, lanes, { latencyMs, jitterMs: Math.floor(latencyMs / 4) }, host, stage.signal)
      : narrow(network, lanes, drawn(random, RATE), host, stage.signal);
  await during(play, fault.kind, fault, async () => {
    await stage.pause(drawn(random, SLOW_MS));
    observer.read();
    const now = chronicle.leader;
    if (now.term !== term) throw new Error(`${now.id} leads instead of ${leader}`);
    return `${leader} leads term ${term} as before`;
  });
}
