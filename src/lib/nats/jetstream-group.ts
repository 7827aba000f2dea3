/**
 * JetStream's Raft groups as nats-server reports them (`ClusterInfo` in its stream.go, `MetaClusterInfo` in
 * monitor.go).
 */

export interface GroupPeer {
  /** A hash of the server's name. */
  readonly peer: string;
  /** A placeholder if the peer has been down since the reporting server started. */
  readonly name: string;
  readonly current?: boolean;
  readonly offline?: boolean;
}

export interface Group {
  /** A stream with one copy has none. */
  readonly raft_group?: string;
  readonly leader?: string;
  /** Without the reporting server, unless the group has no leader. */
  readonly replicas?: readonly GroupPeer[];
}

/** The group of all servers, which assigns streams to them. */
export interface MetaGroup extends Group {
  readonly cluster_size: number;
  readonly quorum_needed: number;
}
