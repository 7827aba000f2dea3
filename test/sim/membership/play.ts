/**
 * One run in which the membership changes: faults, then healing, then a period in which all removed replicas
 * run again.
 */
import { votersOf } from '../../../src/core/raft/membership.ts';
import type { SimReplica } from '../members.ts';
import type { Nemesis } from '../nemesis.ts';
import type { Oracles } from '../oracles.ts';
import type { Registrars } from '../registrars.ts';
import type { World } from '../world.ts';
import { Operator } from './operator.ts';
import { MembershipWitness } from './witness.ts';

/** Every fault has ended by then. */
const AFTERMATH_MS = 2_600;
const SETTLE_MS = 45_000;
/** In election timeouts. */
const RETURN_TIMEOUTS = 8;

interface Played {
  readonly settledMs: number;
  readonly pictures: ReadonlyMap<string, string>;
  readonly changes: Readonly<Record<string, number>>;
}

export async function playMembership(
  world: World,
  oracles: Oracles,
  nemesis: Nemesis,
  registrars: Registrars,
): Promise<Played> {
  const isBroken = (): boolean => world.violations.length > 0;
  const witness = new MembershipWitness(world);
  const operator = new Operator(world, witness);
  oracles.onRaft = (sender, message) => witness.onRaft(sender, message);
  oracles.onWrite = (replica) => witness.observe(replica);
  nemesis.mayLoseDisk = (replica) => {
    const may = operator.mayLose(replica);
    if (may) operator.losesDisk(replica);
    return may;
  };
  await demand(world, () => (world.leader() === undefined ? 'no leader' : undefined));
  witness.committed = world.leader()?.controlPlane?.raft().membership;

  let isOperating = true;
  void operator.run().then(() => (isOperating = false));
  registrars.start();
  nemesis.start(world.options.schedule);
  await world.scheduler.runUntil(world.nowMs + world.options.faultyMs, isBroken);
  nemesis.running = false;
  operator.running = false;
  registrars.stop();
  const endedMs = world.nowMs;
  await heal(world);
  await demand(world, () => (isOperating ? 'a change has not ended' : undefined));
  await removeDead(world, operator);
  await demand(world, () => disagreement(world, operator));
  const settledMs = Math.round(world.nowMs - endedMs);
  await restartRemoved(world, oracles, operator);
  return { settledMs, pictures: isBroken() ? new Map() : registrars.check(), changes: witness.counts };
}

/** @param missing undefined: it holds */
async function demand(world: World, missing: () => string | undefined): Promise<void> {
  const deadlineMs = world.nowMs + SETTLE_MS;
  while (world.violations.length === 0 && missing() !== undefined) {
    if (world.nowMs >= deadlineMs) {
      for (const replica of world.alive(world.replicas)) world.tell(describe(replica));
      world.violation(`not settled in ${SETTLE_MS} ms: ${missing()}`);
    }
    await world.scheduler.runUntil(world.nowMs + 50);
  }
}

function describe({ id, controlPlane }: SimReplica): string {
  if (controlPlane?.isReady() !== true) return `${id} is not ready`;
  const { role, term, voter, commit, lastIndex, membership, reachable } = controlPlane.raft();
  const voters = votersOf(membership);
  const progress = controlPlane.members.map((member) => controlPlane.replicas.waitsFor(member.id)).join('');
  return `${id}: ${role} in term ${term}, ${voter ? 'with' : 'no'} vote, commit ${commit} of ${lastIndex}, voters ${voters.join(' ')}, reaches ${reachable.join(' ')} ${progress}`;
}

async function heal(world: World): Promise<void> {
  await world.scheduler.runUntil(world.nowMs + AFTERMATH_MS, () => world.violations.length > 0);
  world.tell('everything is healed');
  world.network.heal();
  for (const replica of world.replicas) {
    replica.process?.resume();
    replica.disk.drive.mend();
    if (!world.isHeldDown(replica.id)) world.startReplica(replica);
  }
}

async function removeDead(world: World, operator: Operator): Promise<void> {
  let isRemoving = false;
  await demand(world, () => {
    const dead = operator.members.find(({ id }) => operator.dead.has(id));
    if (dead !== undefined && !isRemoving) {
      isRemoving = true;
      void operator.remove(dead.id).then(() => (isRemoving = false));
    }
    return dead && `${dead.id} is not removed`;
  });
}

function disagreement(world: World, { members }: Operator): string | undefined {
  const leader = world.leader()?.controlPlane;
  if (leader === undefined) return 'no leader';
  const { committedMembership, commit, lastIndex } = leader.raft();
  if (commit < lastIndex) return 'an entry is not committed';
  if (committedMembership.members.some(({ isLearner }) => isLearner)) return 'a learner is not promoted';
  for (const { id, controlPlane } of members) {
    if (controlPlane?.isReady() !== true || !controlPlane.raft().voter) return `${id} has no vote`;
    if (controlPlane.stateHash() !== leader.stateHash()) return `${id} has another state`;
    if (JSON.stringify(controlPlane.members) !== JSON.stringify(leader.members))
      return `${id} has other members`;
  }
  return undefined;
}

/**
 * They cause no election, and each that knows a present voter stops. One election may come from a delayed
 * heartbeat.
 */
async function restartRemoved(world: World, oracles: Oracles, { members }: Operator): Promise<void> {
  const ids: readonly string[] = world.leader()?.controlPlane?.replicas.removed() ?? [];
  const removed = world.replicas.filter(({ id }) => ids.includes(id));
  if (removed.length === 0 || world.violations.length > 0) return;
  world.tell('the removed replicas start again');
  world.holdDown([]);
  for (const replica of removed) {
    replica.process?.kill();
    world.startReplica(replica);
  }
  const before = oracles.leaderChanges;
  // A link keeps its order, so one message from its slow time can hold up all later ones.
  const flowingMs = Math.max(world.nowMs, world.network.lastDueMs);
  await world.scheduler.runUntil(flowingMs + RETURN_TIMEOUTS * world.options.timing.electionTimeoutMs);
  const elections = oracles.leaderChanges - before;
  if (elections > 1) world.violation(`disruption: ${elections} elections after removed replicas started`);
  for (const { id, controlPlane } of removed) {
    const isPresent = (known: { id: string; isLearner?: boolean }): boolean =>
      known.isLearner !== true && members.some((member) => member.id === known.id);
    if (controlPlane?.isReady() === true && controlPlane.members.some(isPresent))
      world.violation(`disruption: ${id} was removed, and is still ready`);
  }
}
