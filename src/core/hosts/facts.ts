/** The inputs and outputs of the leader's decisions about hosts. */
import type { ReplicaId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { EventKind } from '../leader/event-kinds.ts';
import type { DrainRow } from '../leader/types.ts';
import type { HostsView } from '../metadata/host-table.ts';
import type { Host, HostsEdit } from '../model/host.ts';

export interface AgentFacts {
  /** Changes wait for it: it is live, or may only be reconnecting. */
  readonly isAwaited: boolean;
  /** It has failed to apply a configuration for a long time, for example on a full disk. */
  readonly isStalled: boolean;
  /** A version of the table; 0: unknown. */
  readonly applied: number;
  /** The fingerprint of the authority that issued its certificates. */
  readonly issuer: string;
}

export interface MemberFacts {
  readonly id: ReplicaId;
  /** False: it is being added. */
  readonly isVoter: boolean;
  readonly isReachable: boolean;
}

export interface Facts {
  readonly table: HostsView;
  readonly wallMs: number;
  readonly members: readonly MemberFacts[];
  /** Undefined: the queue is on exactly the servers of `queueServersOf`. */
  readonly queueWaitsFor: string | undefined;
  /** No other server has a part in the queue. */
  readonly isQueueEvacuated: boolean;
  readonly agentOf: (host: Host) => AgentFacts;
  /** Undefined: the leader knows no such worker. */
  readonly drainOf: (host: Host) => DrainRow | undefined;
}

export interface Decision {
  readonly edit: HostsEdit;
  readonly event?: { readonly kind: EventKind; readonly subject: string; readonly message: string };
}

/** `a, b, c and 4 more` */
export function addressesOf(hosts: readonly Host[]): string {
  const named = hosts.slice(0, limits.namedHosts).map(({ address }) => address);
  const more = hosts.length - named.length;
  return more === 0 ? named.join(', ') : `${named.join(', ')} and ${more} more`;
}
