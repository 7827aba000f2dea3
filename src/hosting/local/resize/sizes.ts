/** A cluster with more or fewer processes: their ids, ports and passwords. */
import type { LocalCluster } from '../../../config/cluster.ts';
import { BatonError } from '../../../lib/errors.ts';
import { dataPlaneId, workerId } from '../../../lib/ids.ts';
import { PROGRAM_PORTS, secret } from '../topology.ts';

interface Range {
  readonly from: number;
  readonly to: number;
}

/**
 * Linux takes the ports of outgoing connections from here (ip_local_port_range). A worker skips those that
 * are in use.
 */
const EPHEMERAL: Range = { from: 32_768, to: 60_999 };
const PREFERRED: readonly Range[] = [
  { from: PROGRAM_PORTS.from, to: EPHEMERAL.from - 1 },
  { from: EPHEMERAL.to + 1, to: 65_535 },
];
/** One for each sandbox that a worker may run by default. */
const FEWEST_PORTS = 256;

/** The 4 of `r4`; 0 if the id ends with no number. */
export const numberOf = (id: string): number => Number(/\d+$/.exec(id)?.[0] ?? 0);

function unusedId(prefix: string, used: readonly { readonly id: string }[]): string {
  for (let number = 1; ; number++)
    if (!used.some(({ id }) => id === `${prefix}${number}`)) return `${prefix}${number}`;
}

export function withReplica(cluster: LocalCluster, replica: LocalCluster['replicas'][number]): LocalCluster {
  const passwords = { ...cluster.passwords, [`replica-${replica.id}`]: secret() };
  return { ...cluster, replicas: [...cluster.replicas, replica], passwords };
}

export function withDataPlane(cluster: LocalCluster, caller: number, peer: number): LocalCluster {
  const id = dataPlaneId(unusedId('dp', cluster.dataPlanes));
  const passwords = { ...cluster.passwords, [`data-plane-${id}`]: secret() };
  return { ...cluster, dataPlanes: [...cluster.dataPlanes, { id, caller, peer }], passwords };
}

/**
 * The other workers keep their port ranges: a data plane must not find another function at an address that it
 * knows.
 * @param total how many workers there will be
 * @param reserved the ports of the cluster's processes
 */
export function withWorker(cluster: LocalCluster, total: number, reserved: Range): LocalCluster {
  const { workers } = cluster;
  const taken = [reserved, ...workers.map(({ ports }) => ports)].toSorted((a, b) => a.from - b.from);
  const share = Math.max(2 * FEWEST_PORTS, Math.floor((PROGRAM_PORTS.to - PROGRAM_PORTS.from + 1) / total));
  const ports =
    gapIn(PREFERRED, taken, share) ??
    gapIn(PREFERRED, taken, 2 * FEWEST_PORTS) ??
    gapIn([EPHEMERAL], taken, FEWEST_PORTS);
  if (ports === undefined)
    throw new BatonError('invalid-argument', '--workers: no range of ports is left for another worker', {
      fields: { path: '--workers' },
      hint: 'use fewer workers, or a narrower BATON_PORT_RANGE',
    });
  const id = workerId(unusedId('w', workers));
  const passwords = { ...cluster.passwords, [`worker-${id}`]: secret() };
  return { ...cluster, workers: [...workers, { id, ports, fleet: workers[0]?.fleet }], passwords };
}

/** @param taken sorted */
function gapIn(spaces: readonly Range[], taken: readonly Range[], size: number): Range | undefined {
  for (const space of spaces) {
    let { from } = space;
    for (const other of taken) if (other.from < from + size) from = Math.max(from, other.to + 1);
    if (from + size - 1 <= space.to) return { from, to: from + size - 1 };
  }
  return undefined;
}

export function without(cluster: LocalCluster, ids: readonly string[]): LocalCluster {
  const stays = ({ id }: { readonly id: string }): boolean => !ids.includes(id);
  const users = new Set(ids.flatMap((id) => [`replica-${id}`, `data-plane-${id}`, `worker-${id}`]));
  return {
    ...cluster,
    replicas: cluster.replicas.filter(stays),
    dataPlanes: cluster.dataPlanes.filter(stays),
    workers: cluster.workers.filter(stays),
    passwords: Object.fromEntries(Object.entries(cluster.passwords).filter(([user]) => !users.has(user))),
  };
}

/** The ids beyond the wanted count. */
export function excessOf(
  processes: readonly { readonly id: string }[],
  wanted: number = processes.length,
): string[] {
  return processes.slice(wanted).map(({ id }) => id);
}
