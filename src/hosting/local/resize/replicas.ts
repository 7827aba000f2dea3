/** Adds and removes the replicas of a local cluster, one at a time and through the log. */
import { join } from 'node:path';
import type { ApiClient, ClusterStatus } from '../../../api/client/client.ts';
import { loadLocalCluster, type LocalCluster } from '../../../config/cluster.ts';
import { BatonError, isBatonError, withoutHint } from '../../../lib/errors.ts';
import { replicaId } from '../../../lib/ids.ts';
import { Obstacle } from '../../../lib/waiting.ts';
import { demandAlive } from '../launch.ts';
import { memberOf } from '../members.ts';
import { processOf } from '../../processes.ts';
import { loadPlan, updatePlan } from './plan.ts';
import { admit, retire, unusedPorts } from './processes.ts';
import { repeat, type Resizing } from './resizing.ts';
import { numberOf, withReplica } from './sizes.ts';

/** After this time, a replica that runs and does not respond counts as dead. */
const START_MS = 10_000;
/** A new leader refuses changes until it has had a response from each replica. */
const REFUSAL_MS = 5_000;

/** @throws BatonError with the log of a replica that has exited, if too few run for an election */
function demandMajority(directory: string): void {
  const cluster = loadLocalCluster(directory);
  const members = settledIn(directory).map(({ id }) => memberOf(directory, cluster, id));
  const down = members.filter((member) => processOf(member.directory) === undefined);
  if (2 * down.length >= members.length) for (const member of down) demandAlive(member);
}

/** Waits for a leader, and briefly for replicas that are starting. */
function leaderStatus(resizing: Resizing): Promise<ClusterStatus> {
  const deadline = performance.now() + START_MS;
  return repeat(resizing, 'resizing', async (client): Promise<ClusterStatus | Obstacle> => {
    demandMajority(resizing.directory);
    const status = await client.page('getStatus', { brief: true, pageSize: 1 }).catch((error: unknown) => {
      // No replica listens yet.
      if (isBatonError(error, 'unavailable')) return undefined;
      throw error;
    });
    if (status?.reconstruction === undefined) return new Obstacle('waiting for a leader');
    const starting = status.replicas.find(
      ({ id, role }) => role === 'unreachable' && processOf(join(resizing.directory, id)) !== undefined,
    );
    return starting !== undefined && performance.now() < deadline
      ? new Obstacle(`waiting for ${starting.id}`)
      : status;
  });
}

const isRefusal = (error: unknown): error is BatonError =>
  (['conflict', 'unavailable'] as const).some((code) => isBatonError(error, code));

/**
 * Repeats a call of the membership API. After a refusal the wanted number is dropped, so that a plain `baton
 * up` works again.
 */
async function change(
  resizing: Resizing,
  step: string,
  call: (client: ApiClient) => Promise<{ readonly done: boolean; readonly waitsFor: string }>,
): Promise<void> {
  let refusedMs: number | undefined;
  await repeat(resizing, step, async (client) => {
    try {
      const { done, waitsFor } = await call(client);
      refusedMs = undefined;
      return done || new Obstacle(waitsFor);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refusedMs ??= performance.now();
      if (performance.now() - refusedMs < REFUSAL_MS) return new Obstacle(error.message);
      const { directory } = resizing;
      const { wanted } = loadPlan(directory);
      updatePlan(directory, { wanted: { ...wanted, replicas: undefined } });
      const { hint } = error;
      throw new BatonError(error.code, `--replicas: ${error.message}`, hint === undefined ? {} : { hint });
    }
  });
}

/** The replicas that have joined. */
function settledIn(directory: string): LocalCluster['replicas'] {
  const { joining } = loadPlan(directory);
  return loadLocalCluster(directory).replicas.filter(({ id }) => id !== joining?.id);
}

async function remove(resizing: Resizing, id: string, status: ClusterStatus): Promise<void> {
  const { directory, launch } = resizing;
  const { lastReplica, joining } = loadPlan(directory);
  launch.progress(`removing ${id} …`);
  updatePlan(directory, { lastReplica: Math.max(lastReplica, numberOf(id)) });
  if (status.replicas.some((one) => one.id === id))
    await change(resizing, `removing ${id}`, (client) => client.call('removeReplica', { id }));
  await retire(directory, [id]);
  if (joining?.id === id) updatePlan(directory, { joining: undefined });
}

/**
 * Removes replicas that the log has removed, then one that has not finished joining, then dead ones, then the
 * newest.
 */
export async function shrinkReplicas(resizing: Resizing, wanted: number | undefined): Promise<void> {
  const { directory } = resizing;
  for (;;) {
    const { joining } = loadPlan(directory);
    if (wanted === undefined && joining === undefined) return;
    const status = await leaderStatus(resizing);
    const settled = settledIn(directory).map(({ id }): string => id);
    const excess = settled.length - (wanted ?? settled.length);
    const dead = status.replicas.filter(({ id, role }) => role === 'unreachable' && settled.includes(id));
    const next =
      [...settled, joining?.id ?? ''].find((id) => status.removedReplicas.includes(id)) ??
      (excess >= 0 ? joining?.id : undefined) ??
      (excess > 0 ? (dead.at(-1)?.id ?? settled.at(-1)) : undefined);
    if (next === undefined) return;
    await remove(resizing, next, status);
  }
}

async function nextReplica(resizing: Resizing): Promise<LocalCluster['replicas'][number]> {
  const { directory } = resizing;
  const { joining, lastReplica } = loadPlan(directory);
  if (joining !== undefined) return joining;
  const { replicas, removedReplicas } = await leaderStatus(resizing);
  const number =
    1 + Math.max(lastReplica, ...[...replicas.map(({ id }) => id), ...removedReplicas].map(numberOf));
  const [grpc = 0, http = 0] = await unusedPorts(directory, loadLocalCluster(directory), 2);
  const replica = { id: replicaId(`r${number}`), grpc, http };
  updatePlan(directory, { joining: replica });
  return replica;
}

/**
 * Every existing replica must have started: a directory of an earlier release learns its first members then.
 */
export async function growReplicas(resizing: Resizing, wanted = 0): Promise<void> {
  const { directory, launch } = resizing;
  while (settledIn(directory).length < wanted) {
    const replica = await nextReplica(resizing);
    const { id } = replica;
    const cluster = loadLocalCluster(directory);
    const request = { id, grpc: `${cluster.host}:${replica.grpc}`, http: `${cluster.host}:${replica.http}` };
    launch.progress(`adding ${id} …`);
    if (!cluster.replicas.some((one) => one.id === id)) {
      // The leader may refuse, so it is asked before cluster.json changes.
      await change(resizing, `adding ${id}`, async (client) => ({
        ...(await client.call('addReplica', request)),
        done: true,
      })).catch((error: unknown) => {
        if (isRefusal(error)) updatePlan(directory, { joining: undefined });
        throw error;
      });
      await admit(resizing, withReplica(cluster, replica));
    }
    const member = memberOf(directory, loadLocalCluster(directory), id);
    await change(resizing, `adding ${id}`, async (client) => {
      if (processOf(member.directory) === undefined) return { done: true, waitsFor: '' };
      const { done, waitsFor } = await client.call('addReplica', request);
      // This command has started the replica, with the right directory, key and address.
      return { done, waitsFor: withoutHint(waitsFor) };
    });
    demandAlive(member);
    updatePlan(directory, { joining: undefined });
  }
}
