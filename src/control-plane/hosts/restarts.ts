/**
 * Prepares and ends the restart of a host, as for its upgrade. Before the restart, the leader drains the
 * host's worker (moves its sandboxes away), unless the restart is forced or no other worker can take them. It
 * gives up leadership if it runs there and another replica votes. Afterwards it restores the worker's earlier
 * cordon, the setting that keeps new sandboxes off a worker, and waits for the host's processes.
 *
 * The host repeats its call (hosts.ts) until it is done. So both exported functions do what is possible now,
 * and return the condition that they wait for, or undefined when they are done.
 */
import { demandSafeRestart, isRestarting } from '../../core/hosts/restart.ts';
import { drainWait, queueServersOf } from '../../core/hosts/steps.ts';
import { dataPlanesOf, natsServerOf, replicaOf, workerOf, type Host } from '../../core/model/cluster/host.ts';
import { ROOT } from '../../core/model/cluster/token.ts';
import { isBatonError } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import { transferLeadership } from '../raft/leadership-transfer.ts';
import type { HostsTerm } from './term.ts';

/** A long drain renews the restart's time at this interval, so that it does not count as abandoned. */
const RENEW_MS = 60_000;
const LAG_PATIENCE_MS = 2_000;
const LAG_SAMPLE_MS = 250;

const laggingServers = async ({ parts, table }: HostsTerm): Promise<readonly string[]> =>
  (await parts.queue?.lagging(queueServersOf(table))) ?? [];

/**
 * Returns the NATS servers whose copy of the queue is behind. Under load a copy is often behind for a moment,
 * so only a server that lags in every sample counts.
 */
async function persistentlyLagging(term: HostsTerm): Promise<readonly string[]> {
  const { clock } = term.parts;
  const deadline = clock.now() + LAG_PATIENCE_MS;
  let lagging = await laggingServers(term);
  while (lagging.length > 0 && clock.now() < deadline) {
    await sleep(clock, LAG_SAMPLE_MS);
    const again = await laggingServers(term);
    lagging = lagging.filter((server) => again.includes(server));
  }
  return lagging;
}

/**
 * Returns false if the step fails with a `BatonError`, whose cause may pass. `not-leader` and other errors
 * are thrown.
 */
function succeeds(step: Promise<unknown>): Promise<boolean> {
  return step.then(
    () => true,
    (error: unknown) => {
      if (!isBatonError(error) || error.code === 'not-leader') throw error;
      return false;
    },
  );
}

export async function prepareRestart(
  term: HostsTerm,
  asking: Host,
  isForced: boolean,
): Promise<string | undefined> {
  const { leader, parts } = term;
  if (!leader.isReconstructed) return 'the workers to report to the leader';
  await beginRestart(term, asking);
  const worker = workerOf(asking);
  const isDrained = !isForced && term.table.get(asking.number)?.restart?.cordon !== undefined;
  const wait = isDrained ? drainWait(leader.drainOf(worker, true)) : undefined;
  if (wait?.action === 'drain') await succeeds(parts.cordons.set(worker, { on: true, drain: true }));
  if (wait !== undefined) return wait.waitsFor;
  const { replica, replicas, self } = parts;
  const hasSuccessor = replicas.list().some(({ id, isLearner }) => id !== self.id && !isLearner);
  if (!asking.isReplica || replicaOf(asking) !== self.id || !hasSuccessor) return undefined;
  const transfer = transferLeadership(replica.driver(), '', (ms, condition) => replica.until(ms, condition));
  return (await succeeds(transfer)) ? undefined : 'another replica to take over leadership';
}

/**
 * Records the restart in the host's row, with the worker's present cordon if there is another worker to drain
 * to.
 */
async function beginRestart(term: HostsTerm, asking: Host): Promise<void> {
  const { leader } = term;
  const lagging = isRestarting(asking, term.parts.clock.wall()) ? [] : await persistentlyLagging(term);
  await term.edit(ROOT, () => {
    const facts = term.facts();
    const host = facts.table.get(asking.number);
    if (host === undefined) return undefined;
    demandSafeRestart(facts, host, lagging);
    const { restart, address } = host;
    const sinceMs = facts.wallMs;
    if (restart !== undefined)
      return sinceMs - restart.sinceMs < RENEW_MS
        ? undefined
        : { edit: { hosts: [{ ...host, restart: { ...restart, sinceMs } }] } };
    const worker = workerOf(host);
    const hasOther = leader
      .workers()
      .some(({ id, state, cordoned }) => id !== worker && state === 'alive' && !cordoned);
    const cordon = hasOther ? leader.cordonOf(worker) : undefined;
    return {
      edit: { hosts: [{ restart: { sinceMs, ...(cordon && { cordon }) }, ...host }] },
      event: {
        kind: 'host-restarting',
        subject: address,
        message: cordon ? 'after a drain' : 'without a drain',
      },
    };
  });
}

export async function endRestart(term: HostsTerm, host: Host): Promise<string | undefined> {
  const { leader, parts } = term;
  const { restart } = host;
  if (restart === undefined) return undefined;
  const worker = workerOf(host);
  const replica = replicaOf(host);
  if (!leader.isWorkerAlive(worker)) return `worker ${worker} to report`;
  const now = leader.cordonOf(worker);
  const { cordon } = restart;
  const isRestored = cordon === undefined || (now?.on === cordon.on && now.drain === cordon.drain);
  if (!isRestored && !(await succeeds(parts.cordons.set(worker, cordon))))
    return `worker ${worker} to end its drain`;
  // A restart that has taken too long counts as abandoned, and ends without these checks. They are made again
  // before another host restarts.
  if (isRestarting(host, parts.clock.wall())) {
    const heard = leader.dataPlanes();
    const silent = dataPlanesOf(host).find((own) => !heard.some(({ id, live }) => live && id === own));
    if (silent !== undefined) return `data plane ${silent} to report`;
    if (host.isReplica && !parts.replica.driver().status().reachable.includes(replica))
      return `replica ${replica} to respond`;
    if (host.isReplica && (await laggingServers(term)).includes(natsServerOf(host)))
      return 'its copy of the queue to catch up';
  }
  await term.edit(ROOT, () => {
    const { restart: present, ...rest } = term.table.get(host.number) ?? host;
    if (term.table.get(host.number) === undefined || present?.sinceMs !== restart.sinceMs) return undefined;
    return { edit: { hosts: [rest] } };
  });
  return undefined;
}
