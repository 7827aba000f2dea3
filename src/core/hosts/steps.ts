/**
 * Decides the next step of each host's join and removal (model/cluster/host.ts lists the states). The step
 * follows from the replicated table of hosts and the present facts, so any leader can continue. driver.ts in
 * the control plane carries it out. Each host's agent applies versions of the table, and a laggard is a host
 * that has not applied one yet. The queue is the store of asynchronous calls, on the replica hosts' NATS
 * servers.
 *
 *   HS1  A host starts no process before all live hosts accept its keys.
 *   HS2  Replica hosts join one at a time. A removal does not wait for a join, which may never end.
 *   HS3  A NATS server keeps its routes until the queue has left it, and a replica runs until it is no
 *        member.
 *   HS4  After its drain, a host cannot delay its own removal for ever.
 *   HS5  A worker host whose agent is stalled delays no change of another host.
 */
import { unreachable } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import { isHoldText } from '../../lib/holds.ts';
import { limits } from '../../lib/limits.ts';
import type { DrainRow } from '../leader/types.ts';
import type { HostsView } from '../metadata/host-table.ts';
import {
  isLeaving,
  isServingReplica,
  isWaiting,
  natsServerOf,
  replicaOf,
  type Host,
  type HostState,
} from '../model/cluster/host.ts';
import { demandAdoptedReplicas, roleOf } from './admission.ts';
import { addressesOf, type Decision, type Facts } from './facts.ts';

export interface Wait {
  /** The text that completes "waiting for …". */
  readonly waitsFor: string;
  /** An action that the leader repeats until the facts change. */
  readonly action?: 'drain' | 'add-replica' | 'remove-replica';
}

export type Step = Decision | Wait;

/**
 * Describes the first few awaited hosts that have not applied this version yet, or returns undefined if there
 * are none.
 */
export type Laggards = (version: number) => string | undefined;

/**
 * The states of the hosts that a change waits for. Those in other states run nothing yet, or are about to
 * stop (HS4).
 */
const AWAITED_STATES: ReadonlySet<HostState> = new Set(['starting', 'active', 'draining']);

/**
 * Returns the function that finds laggards. It reads the hosts once, however many changes are in progress.
 * @param among `all` makes no exception for stalled agents (HS5), because a revocation is not complete while
 * a live host accepts the keys
 */
export function laggardsOf(facts: Facts, among: 'needed' | 'all' = 'needed'): Laggards {
  const { table } = facts;
  const behind = table
    .list()
    .filter((host) => AWAITED_STATES.has(host.state) && host.secretHash !== '')
    .map((host) => ({ host, agent: facts.agentOf(host) }))
    .filter(({ agent }) => agent.isAwaited && agent.applied < table.sharedVersion)
    .filter(({ host, agent }) => among === 'all' || host.isReplica || !agent.isStalled)
    .sort((a, b) => a.agent.applied - b.agent.applied);
  return (version) => {
    const first = behind.slice(0, limits.namedHosts).filter(({ agent }) => agent.applied < version);
    if (first.length === 0) return undefined;
    const stalled = first.find(({ agent }) => agent.isStalled)?.host.address;
    const fix = stalled === undefined ? '' : `; see the log of the agent on ${stalled}, or remove that host`;
    return `${addressesOf(first.map(({ host }) => host))} to apply the change${fix}`;
  };
}

/** Returns the NATS servers that should store the queue. */
export function queueServersOf(table: HostsView): string[] {
  return table
    .list()
    .filter((host) => isServingReplica(host) || host.state === 'starting')
    .map(natsServerOf);
}

/**
 * Returns the NATS servers of hosts whose replica is no member any more, as after `baton recover --alone`.
 */
export function givenUpServersOf({ table, members }: Pick<Facts, 'table' | 'members'>): string[] {
  return table
    .list()
    .filter((host) => host.isReplica && (host.state === 'active' || isLeaving(host)))
    .filter((host) => !members.some(({ id }) => id === replicaOf(host)))
    .map(natsServerOf);
}

/** Whether a replica host is in the middle of joining or leaving the group of replicas (HS2). */
export const isChangingReplica = ({ isReplica, state }: Host): boolean =>
  isReplica && (state === 'admitting' || state === 'starting' || state === 'retiring' || state === 'retired');

/** Puts the host into a state. With `isShared`, the configurations of all hosts change. */
function moved(host: Host, state: HostState, isShared: boolean): Decision {
  return { edit: { isShared, hosts: [{ ...host, state }] } };
}

function stopped({ wallMs }: Facts, host: Host, state: 'stopping' | 'retired'): Decision {
  return moved({ ...host, stopByMs: wallMs + limits.hostStopMs }, state, false);
}

function joined(host: Host): Decision {
  const message = `as ${roleOf(host)} host ${host.number}`;
  return {
    event: { kind: 'host-joined', subject: host.address, message },
    ...moved(host, 'active', host.isReplica),
  };
}

function removed({ number, address }: Host): Decision {
  return {
    edit: { isShared: true, removed: [number] },
    event: { kind: 'host-removed', subject: address, message: `the keys of host ${number} are revoked` },
  };
}

/** Returns the host's next change, or what that waits for. An active host has no step. */
export function nextStep(facts: Facts, host: Host, laggards: Laggards): Step | undefined {
  const member = facts.members.find(({ id }) => id === replicaOf(host));
  const others = waitFor(laggards(host.version));
  switch (host.state) {
    case 'queued':
      return turnOf(facts, host) ?? moved(host, 'admitting', true);
    case 'admitting':
      return others ?? (host.isReplica ? moved(host, 'starting', false) : joined(host));
    case 'starting':
      if (member?.isVoter === true) return waitFor(facts.queueWaitsFor) ?? joined(host);
      if (facts.agentOf(host).applied < host.version)
        return { waitsFor: `${host.address} to start its replica` };
      return { waitsFor: `replica ${replicaOf(host)} to catch up`, action: 'add-replica' };
    case 'active':
      return undefined;
    case 'draining':
      return drainWait(facts.drainOf(host)) ?? stopped(facts, host, 'stopping');
    case 'stopping':
      return (
        stopWait(facts, host, 'data plane and worker') ??
        (host.isReplica ? moved(host, 'retiring', true) : removed(host))
      );
    case 'retiring':
      return (
        others ??
        evacuationWait(facts) ??
        (member === undefined
          ? stopped(facts, host, 'retired')
          : { waitsFor: `the removal of replica ${member.id}`, action: 'remove-replica' })
      );
    case 'retired':
      return stopWait(facts, host, 'replica and NATS server') ?? removed(host);
    default:
      return unreachable(host.state, 'state of a host');
  }
}

const waitFor = (waitsFor: string | undefined): Wait | undefined =>
  waitsFor === undefined ? undefined : { waitsFor };

/**
 * Returns the wait for the queue to leave a retiring host. The queue is not complete before a joining server
 * has its copy, but a removal does not wait for that (HS2).
 */
function evacuationWait({ table, queueWaitsFor, isQueueEvacuated }: Facts): Wait | undefined {
  const isJoining = table.list().some(({ state }) => state === 'starting');
  return isJoining && isQueueEvacuated ? undefined : waitFor(queueWaitsFor);
}

/**
 * Returns the wait for a drained host to stop its processes. It is bounded, so that a host cannot block its
 * own removal (HS4).
 */
function stopWait({ agentOf, wallMs }: Facts, host: Host, processes: string): Wait | undefined {
  const { isAwaited, applied } = agentOf(host);
  const isSkipped = !isAwaited || host.secretHash === '' || wallMs >= (host.stopByMs ?? 0);
  return isSkipped || applied >= host.version
    ? undefined
    : { waitsFor: `${host.address} to stop its ${processes}` };
}

/**
 * Returns what a queued replica host waits for, or undefined if it is its turn (HS2). One whose agent is gone
 * loses its place.
 */
function turnOf(facts: Facts, host: Host): Wait | undefined {
  const hosts = facts.table.list();
  const changing = hosts.find(isChangingReplica);
  if (changing === undefined)
    return facts.agentOf(host).isAwaited ? undefined : { waitsFor: `the agent of ${host.address}` };
  const { address } = changing;
  if (isLeaving(changing)) return { waitsFor: `the removal of ${address}` };
  const fix = facts.agentOf(changing).isAwaited
    ? ''
    : `, which is down: baton host remove ${address} ends it`;
  return { waitsFor: `the join of ${address}${fix}` };
}

/** Returns the wait for a worker's drain, or undefined if the worker is drained, dead or unknown. */
export function drainWait(drain: DrainRow | undefined): Wait | undefined {
  if (drain === undefined || drain.phase === 'drained' || drain.phase === 'dead') return undefined;
  const { worker, phase, left, waiting } = drain;
  if (phase === 'reconciling') return { waitsFor: 'the workers to report to the leader' };
  if (phase === 'none') return { waitsFor: `worker ${worker} to begin its drain`, action: 'drain' };
  const sandboxes = `${left} ${left === 1 ? 'sandbox' : 'sandboxes'} to leave worker ${worker}`;
  const [reason] = waiting;
  if (reason === undefined) return { waitsFor: sandboxes };
  const remedy = isHoldText(reason) ? 'pass' : 'join another host, or pass';
  return { waitsFor: `${sandboxes}: ${reason}; ${remedy} --force to skip the drain` };
}

/**
 * Begins the removal of a host. If that is in progress already, it returns undefined, unless `isForced` cuts
 * a drain short.
 * @throws BatonError `conflict`
 */
export function decideRemoval(facts: Facts, host: Host, isForced: boolean): Decision | undefined {
  if (isLeaving(host))
    return isForced && host.state === 'draining' ? stopped(facts, host, 'stopping') : undefined;
  if (host.secretHash !== '') demandAdoptedReplicas(facts.table, `remove ${host.address}`);
  if (isWaiting(host)) return removed(host);
  if (host.isReplica) demandMajority(facts, host);
  const { restart: _restart, ...rest } = host;
  const decision =
    host.state === 'starting'
      ? moved(rest, 'retiring', true)
      : isForced
        ? stopped(facts, rest, 'stopping')
        : moved(rest, 'draining', false);
  const message = isForced ? 'without a drain' : 'after a drain';
  return { event: { kind: 'host-leaving', subject: host.address, message }, ...decision };
}

/** Refuses the removal of a replica host unless a majority of the remaining replicas is live. */
function demandMajority({ table, members }: Facts, host: Host): void {
  const staying = table.list().filter((other) => other !== host && other.isReplica && !isLeaving(other));
  const memberOf = (other: Host): Facts['members'][number] | undefined =>
    members.find(({ id, isVoter }) => isVoter && id === replicaOf(other));
  const voters = staying.filter((other) => memberOf(other) !== undefined);
  if (!voters.some(({ state }) => state === 'active'))
    throw new BatonError('conflict', `${host.address} has the last replica`, {
      hint: 'first join another host with --replica; baton host leave --force on the host ends the cluster',
    });
  const down = voters.filter((other) => memberOf(other)?.isReachable !== true);
  if (2 * down.length < voters.length) return;
  throw new BatonError(
    'conflict',
    `without ${host.address}, no majority of the replicas would be live: ${addressesOf(down)} ${down.length === 1 ? 'is' : 'are'} down`,
    { hint: 'first start or remove the hosts that are down' },
  );
}
