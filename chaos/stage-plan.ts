/** What a scenario can choose about its cluster. */
import { topologyDefaults, type TopologyOptions } from '../src/hosting/local/topology.ts';
import type { Proxied } from './network/network.ts';

/** The processes of the cluster, and their configuration where it differs from the default. */
export interface StagePlan extends TopologyOptions {
  /** How long a data plane counts as live after its last report. */
  readonly leaseMs: number;
  /** How long a data plane waits for a caller that has paused. */
  readonly callerIdleMs: number;
  /** How long a withdrawn sandbox keeps its streams. Undefined: the default. */
  readonly streamGraceMs?: number;
  /** Connections that go through toxiproxy. */
  readonly proxied: readonly Proxied[];
  /** Replicas that have addresses, users and proxies, but take no part until they are enlisted. */
  readonly spareReplicas: number;
  /** Sandboxes reach a store, and the effects of requests are checked. It needs the `process` driver. */
  readonly hasStore?: true;
  /** The data planes and replicas collect their garbage on request (live-memory.ts). */
  readonly hasCollectors?: true;
  /** Lower limits for the queue. */
  readonly queue?: { readonly maxMiB: number; readonly maxBacklog: number };
}

export const stageDefaults: StagePlan = {
  ...topologyDefaults,
  leaseMs: 3_000,
  callerIdleMs: 30_000,
  proxied: [],
  spareReplicas: 0,
};
