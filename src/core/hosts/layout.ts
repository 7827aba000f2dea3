/**
 * The parts of the hosts' configurations that follow from the replicated table of hosts alone: whose keys are
 * accepted, and which processes each host runs. The leader builds each agent's configuration from them
 * (host-config.ts). The table's shared version is that of its last edit that concerns all hosts.
 *
 * An agent is the process that manages one host. A key is the public key by which one of a host's processes
 * is authenticated.
 */
import type { HostsView } from '../metadata/host-table.ts';
import { isServingReplica, type Host, type HostState } from '../model/cluster/host.ts';

export interface Layout {
  /** The hosts whose keys are accepted. */
  readonly admitted: readonly Host[];
  /** The admitted hosts that have a NATS server. */
  readonly natsHosts: readonly Host[];
  /** The hosts to whose replica and NATS server the other hosts connect. */
  readonly servingReplicas: readonly Host[];
  /** The keys of replicas, data planes and workers. */
  readonly clientKeys: readonly string[];
  /** The keys of the NATS servers, with which they connect to each other. */
  readonly routeKeys: readonly string[];
}

/** Returns the layout, which changes only with the table's shared version. */
export function layoutOf(table: HostsView): Layout {
  const admitted = table.list().filter(({ state }) => state !== 'queued');
  const natsHosts = admitted.filter(({ isReplica }) => isReplica);
  return {
    admitted,
    natsHosts,
    servingReplicas: admitted.filter(isServingReplica),
    clientKeys: admitted.flatMap(({ keys }) =>
      [keys.controlPlane, keys.dataPlane, keys.worker].flatMap((key) => key?.hash ?? []),
    ),
    routeKeys: natsHosts.flatMap(({ keys }) => keys.nats?.hash ?? []),
  };
}

/**
 * Returns the version of a host's configuration. It changes with the host's own row, and with each edit for
 * all hosts.
 */
export const configVersionOf = (table: HostsView, host: Host): number =>
  Math.max(table.sharedVersion, host.version);

/**
 * The processes that run in each state of a host. `replica` means only the replica and its NATS server, if
 * the host has them.
 */
const RUNNING: Readonly<Record<HostState, 'nothing' | 'replica' | 'all'>> = {
  queued: 'nothing',
  admitting: 'nothing',
  starting: 'replica',
  active: 'all',
  draining: 'all',
  stopping: 'replica',
  retiring: 'replica',
  retired: 'nothing',
};

/** Returns the processes that must run on the host, in the order of their start. */
export function unitsOf({ state, isReplica }: Host): string[] {
  const running = RUNNING[state];
  return [
    ...(isReplica && running !== 'nothing' ? ['nats', 'control-plane'] : []),
    ...(running === 'all' ? ['data-plane', 'worker'] : []),
  ];
}
