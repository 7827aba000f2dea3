/**
 * Keeps the sandboxes of a prefix within its quota (docs/operate/users.md#quotas). A quota limits the
 * sandboxes, memory and CPU of all functions whose names begin with its prefix, and a function may be under
 * several. The limits are replicated, but the use is not: the leader counts it from its records of sandboxes.
 *
 * Every start first asks `quotaLack`. If the quota is full, seek-room.ts makes room in it as on a full
 * worker. The leader's tick calls `trimQuotas`, which withdraws sandboxes while a quota is exceeded. That
 * happens when it was lowered, after the exceptions below, or when a worker that counted as dead returns.
 *
 *   QT1  A sandbox counts from its create command until it has exited or is paused. It starts only if all
 *        quotas of its function have room.
 *   QT2  A replacement, or a deployment's test start (trial) or release command, may start while the use is
 *        within the quota, so it exceeds the quota by one sandbox at most. Otherwise a full quota would block
 *        every deployment, drain and change of secrets. A second deployment at that time gets no trial.
 *   QT3  A new leader counts the sandboxes that it finds. During reconstruction that count may be too low, so
 *        it stops none, and starts only a revision's first.
 *   QT4  After that, sandboxes above a quota are withdrawn. The revisions with the most sandboxes lose first,
 *        and minimums last. A last sandbox with a stream stays for that stream's grace period, and no
 *        minimum loses a sandbox in its place.
 *   QT5  A sandbox that was started above the quota because other functions waited for it (chains.ts) stays
 *        while it is in use. No revision loses its last sandbox or its minimum for it. Otherwise the links of
 *        a chain of calls that is longer than its quota would stop each other.
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { amountText, RESOURCE_NAMES, type Quota, type ReachedQuota } from '../../model/cluster/quota.ts';
import type { ResourceSpec } from '../../model/functions/resources.ts';
import { reaches } from '../../model/cluster/token.ts';
import { decideNextTick, watchScale } from '../agenda/agenda.ts';
import {
  isEnding,
  type Lack,
  type Placed,
  type QuotaNode,
  type RevisionNode,
  type Sandbox,
} from '../nodes.ts';
import { inOrderOfKeeping } from '../placing/spreading.ts';
import { take } from '../room.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import { unmark } from '../sandboxes/marks.ts';
import { servesOn } from '../sandboxes/closing.ts';
import { isToMove, withdraw } from '../sandboxes/withdrawal.ts';
import type { LeaderState } from '../state.ts';
import type { QuotaRow } from '../types.ts';
import { edit } from './edit.ts';
import { QuotaPool } from './quota-pool.ts';
import { holdingOf } from './shares.ts';

/**
 * Applies a new, changed or deleted quota, and counts the existing sandboxes of its prefix.
 * @param quota undefined: it was deleted
 */
export function changeQuota(s: LeaderState, prefix: string, quota: Quota | undefined): void {
  const known = s.capacity.quotas.find((one) => one.prefix === prefix);
  for (const node of known?.waiting.keys() ?? []) decideNextTick(s, node.id);
  const pool: QuotaNode = known ?? new QuotaPool(prefix);
  edit(pool).limits = quota?.limits ?? {};
  for (const placed of s.sandboxes.chained) if (pool.placed.has(placed)) unmark(s, placed, 'chained');
  if ((known === undefined) === (quota === undefined)) return;
  const all =
    known === undefined ? [...s.capacity.quotas, pool] : s.capacity.quotas.filter((one) => one !== known);
  edit(s.capacity).quotas = all.sort((a, b) => b.prefix.length - a.prefix.length);
  edit(s.capacity).idle.delete(pool);
  edit(s.capacity).busy.delete(pool);
  const recount = (name: FunctionName, sandboxes: Iterable<Sandbox>): void => {
    if (!reaches(pool, name)) return;
    for (const placed of sandboxes) {
      for (const one of placed.quotas) one.count(placed, -1);
      edit(placed).quotas = s.quotasOf(name);
      for (const one of placed.quotas) one.count(placed, 1);
    }
  };
  for (const node of s.revisions.touched()) {
    if (reaches(pool, node.name)) edit(node).quotas = s.quotasOf(node.name);
    recount(node.name, node.placed);
  }
  for (const { plan, placed } of s.rollouts.trials.values())
    if (s.sandboxes.placed.has(placed.id)) recount(plan.name, [placed]);
  for (const { name, placed } of s.tasks.byFunction.values()) recount(name, placed);
}

/**
 * Checks whether one more sandbox fits all these quotas (QT1, QT2).
 * @param taker the revision that wants to start. It may use room that is kept for it, and is listed as
 *   waiting if it does not fit
 * @returns the first full quota with a text for the user, or undefined if all have room
 */
export function quotaLack(
  s: LeaderState,
  quotas: readonly QuotaNode[],
  resources: ResourceSpec,
  isReplacement: boolean,
  taker?: RevisionNode,
): Lack | undefined {
  for (const quota of quotas) {
    const isPromised = taker && s.capacity.preemptions.get(taker)?.some(({ pool }) => pool === quota);
    const resource = quota.exceeded(isPromised === true ? quota.used : quota.allocated, resources);
    if (resource === undefined) continue;
    const maySurge = isReplacement && s.isReconstructed && quota.couldTake({ resources });
    if (maySurge && quota.exceeded(quota.used) === undefined) continue;
    if (taker !== undefined) {
      const { ready, starting } = scaleOf(s, taker);
      quota.wait(taker, { sinceMs: s.nowMs, has: ready + starting, resource });
    }
    const [used, limit] = [quota.used[resource], quota.limits[resource] ?? 0];
    const why = `${RESOURCE_NAMES[resource]}: ${amountText(resource, used)} of ${amountText(resource, limit)} in use`;
    return { why, quota };
  }
  return undefined;
}

/**
 * Whether a start must wait until reconstruction has ended, because the revision is under a quota and has a
 * sandbox already (QT3). A request in flight proves that there is one, even if no report has named it yet.
 */
export function awaitsCount(s: LeaderState, node: RevisionNode): boolean {
  if (!node.quotas.some(({ limitsSandboxes }) => limitsSandboxes)) return false;
  const { ready, starting } = scaleOf(s, node);
  return (
    ready + starting > 0 || s.liveDataPlanes().some(({ loads }) => (loads.get(node.id)?.inFlight ?? 0) > 0)
  );
}

/**
 * Removes the revision from the waiting lists of the quotas that no longer block it. Call this after each
 * decision.
 */
export function endWaits(node: RevisionNode): void {
  const { obstacle } = node;
  const full = obstacle !== undefined && 'quota' in obstacle ? obstacle.quota : undefined;
  for (const quota of node.quotas) if (quota !== full) quota.endWait(node);
}

/** Returns the revisions with sandboxes that the quota counts. */
export function holdersOf(s: LeaderState, { placed }: QuotaNode): ReadonlySet<RevisionNode> {
  return new Set(
    [...placed].flatMap((one) => (one.kind === 'server' && s.revisions.peek(one.revision)) || []),
  );
}

/** Withdraws sandboxes from each quota that is exceeded (QT4). */
export function trimQuotas(s: LeaderState): void {
  if (!s.isReconstructed) return;
  for (const placed of s.sandboxes.chained) if (!placed.quotas.some(isExceeded)) unmark(s, placed, 'chained');
  for (const quota of s.capacity.quotas) if (isExceeded(quota)) trim(s, quota);
}

const isExceeded = (quota: QuotaNode): boolean => quota.exceeded(quota.used) !== undefined;

/**
 * Withdraws the excess of one quota. Ending sandboxes do not count, nor does the largest replacement (QT2).
 */
function trim(s: LeaderState, quota: QuotaNode): void {
  const rest = { ...quota.used };
  let surge: Sandbox | undefined;
  for (const placed of quota.placed) {
    if (isEnding(placed)) take(rest, placed.resources, -1);
    else if (isReplacing(s, placed) && (surge === undefined || isLarger(placed, surge))) surge = placed;
  }
  if (surge !== undefined) take(rest, surge.resources, -1);
  if (quota.exceeded(rest) === undefined) return;
  const chained = [...s.sandboxes.chained].filter(
    (one) => one !== surge && quota.placed.has(one) && isInUse(s, one),
  );
  const unchained = { ...rest };
  for (const { resources } of chained) take(unchained, resources, -1);
  let awaitsGrace = false;
  for (const { placed, node, tier } of inOrderOfLoss(s, quota)) {
    const isProtected = tier <= LAST_TIER;
    const resource = quota.exceeded(isProtected ? unchained : rest);
    if (resource === undefined || (awaitsGrace && tier < LAST_TIER)) return;
    if (chained.includes(placed)) continue;
    if (isProtected && servesOn(s, placed)) {
      awaitsGrace = true;
      continue;
    }
    if (placed === surge || (resource !== 'sandboxes' && placed.resources[resource] === 0)) continue;
    take(rest, placed.resources, -1);
    take(unchained, placed.resources, -1);
    const why = `its prefix is above the ${RESOURCE_NAMES[resource]} quota of ${quota.prefix}`;
    // A function's last sandbox returns to service if a stream keeps it (sandboxes/surplus.ts). The load does
    // not decide that, because no report may show the first requests of a new sandbox yet.
    const mayReturn = tier === LAST_TIER && node.percent > 0 && quota.couldTake(placed);
    if (mayReturn) edit(placed).roomFor = node.id;
    withdraw(s, placed, why, mayReturn ? 'surplus' : 'unwanted');
    watchScale(s, node.id);
  }
}

/**
 * A chain's sandbox is in use for this long after its last load (QT5). Data planes report a small load only
 * every few seconds.
 */
const IN_USE_MS = 6_000;
/**
 * The tier of a revision's last sandbox in {@link inOrderOfLoss}. Only the sandboxes of a minimum are lower.
 */
const LAST_TIER = 1;

function isInUse(s: LeaderState, placed: Placed): boolean {
  const node = s.revisions.peek(placed.revision);
  return !isEnding(placed) && node !== undefined && (node.load > 0 || s.nowMs - node.busyMs < IN_USE_MS);
}

const isLarger = ({ resources: a }: Sandbox, { resources: b }: Sandbox): boolean =>
  (a.memoryMiB - b.memoryMiB || a.cpuMillis - b.cpuMillis) > 0;

/** Whether the sandbox may exceed the quota, because the one that it replaces is still needed (QT2). */
function isReplacing(s: LeaderState, placed: Sandbox): boolean {
  if (placed.kind === 'task') return placed.task.kind === 'release';
  if (s.rollouts.trials.has(placed.id)) return true;
  const node = s.revisions.peek(placed.revision);
  if (node === undefined) return false;
  return takesOver(s, node) || (placed.state !== 'ready' && s.sandboxes.moves.has(placed));
}

/**
 * Whether the revision is gaining traffic from another revision of its function. Its first decision comes
 * before the rollout is listed as open, so it also counts that its sandboxes wait to be published together.
 */
export const takesOver = (s: LeaderState, node: RevisionNode): boolean =>
  node.rolloutFloor > 0 && (node.isUnpublished || s.rollouts.open.has(node.record.uid)) && node.percent > 0;

/**
 * Orders the quota's sandboxes for withdrawal, the highest tier first: 4 has a replacement, 3 is needed by no
 * synchronous request, 2 is needed by one, 1 is a revision's last or required by a rollout, and 0 is part of
 * a minimum. Within a tier, the revision with the most sandboxes loses first.
 */
function inOrderOfLoss(
  s: LeaderState,
  quota: QuotaNode,
): { placed: Placed; node: RevisionNode; tier: number }[] {
  const ranked = [...holdersOf(s, quota)].flatMap((node) => {
    const lateness = (placed: Placed): number => (placed.state === 'ready' ? Number(isToMove(s, placed)) : 2);
    const own = inOrderOfKeeping(
      s,
      node.spec,
      [...node.placed].filter((one) => !isEnding(one)),
    ).sort((a, b) => lateness(a) - lateness(b));
    const { guaranteed, needed } = holdingOf(node, own.length);
    const hasReplacement = own[0] !== undefined && lateness(own[0]) === 0;
    return own.map((placed, at) => {
      const isReplaced = hasReplacement && isToMove(s, placed);
      const tier = isReplaced ? 4 : [node.min, guaranteed, needed].filter((least) => at >= least).length;
      return { placed, node, tier, at };
    });
  });
  return ranked.sort((a, b) => b.tier - a.tier || b.at - a.at || a.node.load - b.node.load);
}

/**
 * Lists the quotas that a revision waits for. Beacons carry the list, so that data planes can explain a
 * timeout.
 */
export function reachedQuotas(s: LeaderState): ReachedQuota[] {
  return s.capacity.quotas.flatMap(({ prefix, waiting }) => {
    const [first] = waiting.values();
    return first === undefined ? [] : { prefix, resource: first.resource };
  });
}

/** Returns a quota's use and its waiting functions for the API, or undefined if there is no such quota. */
export function quotaRow(s: LeaderState, prefix: string): QuotaRow | undefined {
  const quota = s.capacity.quotas.find((one) => one.prefix === prefix);
  return (
    quota && {
      used: { ...quota.used },
      waiting: [...new Set([...quota.waiting.keys()].map(({ name }) => name))],
    }
  );
}
