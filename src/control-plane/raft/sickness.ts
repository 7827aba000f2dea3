/**
 * Words the diagnoses of core/raft/handover.ts for errors and events, so that they name the sick host. A
 * replica is sick if its disk or its links to the other replicas are slow or failing.
 */
import type { Sickness } from '../../core/raft/types.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { RaftDriver } from './raft-driver.ts';

/** Returns a text such as "r1 on 10.0.0.1". */
export function placeOf({ members }: RaftDriver, replica: ReplicaId): string {
  const address = members.find(({ id }) => id === replica)?.grpc;
  return address === undefined ? replica : `${replica} on ${hostAndPort(address).host}`;
}

export function describeSickness(raft: RaftDriver, replica: ReplicaId, cause: Sickness): string {
  const place = placeOf(raft, replica);
  return cause === 'disk'
    ? `the disk of ${place} is slow, full or failing`
    : `${place} has slow or broken links to other replicas`;
}

/**
 * Returns the hint for an error that would otherwise blame the followers, or undefined if this replica is not
 * a sick leader.
 */
export function sickLeaderHint(raft: RaftDriver): string | undefined {
  const { id, sickness } = raft.status();
  return (
    sickness && `${describeSickness(raft, id, sickness)}: run baton transfer-leadership, and check that host`
  );
}
