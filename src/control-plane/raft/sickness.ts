/** Words the diagnoses of core/raft/handover.ts, so that messages name the sick host. */
import type { Sickness } from '../../core/raft/types.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { RaftDriver } from './raft-driver.ts';

/** As "r1 on 10.0.0.1". */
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

/** For an error that would otherwise blame the followers. Undefined: this replica is no sick leader. */
export function sickLeaderHint(raft: RaftDriver): string | undefined {
  const { id, sickness } = raft.status();
  return (
    sickness && `${describeSickness(raft, id, sickness)}: run baton transfer-leadership, and check that host`
  );
}
