/** The parts of hosts' configurations that follow from the table alone. */
import type { HostsView } from '../metadata/host-table.ts';
import { isServingReplica, type Host, type HostState } from '../model/host.ts';

export interface Layout {
  /** Hosts whose keys are accepted. */
  readonly admitted: readonly Host[];
  /** Those of them with a NATS server. */
  readonly natsHosts: readonly Host[];
  readonly servingReplicas: readonly Host[];
  /** The keys of replicas, data planes and workers. */
  readonly clientKeys: readonly string[];
  readonly routeKeys: readonly string[];
}

/** It changes only with the table's shared version. */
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

export const configVersionOf = (table: HostsView, host: Host): number =>
  Math.max(table.sharedVersion, host.version);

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

/** The processes that must run, in the order of their start. */
export function unitsOf({ state, isReplica }: Host): string[] {
  const running = RUNNING[state];
  return [
    ...(isReplica && running !== 'nothing' ? ['nats', 'control-plane'] : []),
    ...(running === 'all' ? ['data-plane', 'worker'] : []),
  ];
}
