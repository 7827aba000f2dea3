/**
 * The inputs and outputs of the leader's decisions about the hosts that `baton host` manages. The facts are
 * the replicated table of hosts, and what this leader observes now. A decision is an edit of that table,
 * which the control plane commits. Each host has an agent, which applies the table's versions to its
 * processes.
 */
import type { ReplicaId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { EventKind } from '../leader/event-kinds.ts';
import type { DrainRow } from '../leader/types.ts';
import type { HostsView } from '../metadata/host-table.ts';
import type { Host, HostsEdit } from '../model/cluster/host.ts';

export interface AgentFacts {
  /** Whether changes wait for the agent, because it is live or may only be reconnecting. */
  readonly isAwaited: boolean;
  /** Whether it has failed to apply a configuration for a long time, for example on a full disk. */
  readonly isStalled: boolean;
  /** The version of the table that it has applied, or 0 if that is unknown. */
  readonly applied: number;
  /** The fingerprint of the authority that issued its certificates. */
  readonly issuer: string;
}

/** The facts about one replica that is a member of the Raft group. */
export interface MemberFacts {
  readonly id: ReplicaId;
  /** This is false while the replica is being added. */
  readonly isVoter: boolean;
  readonly isReachable: boolean;
}

export interface Facts {
  readonly table: HostsView;
  readonly wallMs: number;
  readonly members: readonly MemberFacts[];
  /**
   * The queue of asynchronous calls should be stored on exactly the NATS servers that `queueServersOf`
   * (steps.ts) returns. This is the reason why it is not yet, or undefined if it is.
   */
  readonly queueWaitsFor: string | undefined;
  /** Whether the queue has left all NATS servers on which it should not be. */
  readonly isQueueEvacuated: boolean;
  readonly agentOf: (host: Host) => AgentFacts;
  /**
   * Returns the progress of moving the sandboxes off the host's worker, or undefined if the leader knows no
   * such worker.
   */
  readonly drainOf: (host: Host) => DrainRow | undefined;
}

export interface Decision {
  readonly edit: HostsEdit;
  readonly event?: { readonly kind: EventKind; readonly subject: string; readonly message: string };
}

/** Lists hosts in the form `a, b, c and 4 more`. */
export function addressesOf(hosts: readonly Host[]): string {
  const named = hosts.slice(0, limits.namedHosts).map(({ address }) => address);
  const more = hosts.length - named.length;
  return more === 0 ? named.join(', ') : `${named.join(', ')} and ${more} more`;
}
