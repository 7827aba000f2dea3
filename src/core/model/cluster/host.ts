/**
 * The replicated records of the hosts that `baton host` manages, with their join tokens and the cluster's
 * certificate authorities (docs/internals/adr/0044-hosts.md). Each host runs an agent, which starts its
 * processes. The records form one table with a rising version, and core/hosts decides its changes. Times are
 * of the wall clock.
 */
import { dataPlaneIdsOf, type DataPlaneId, type ReplicaId, type WorkerId } from '../../../lib/ids.ts';
import type { Cordon } from '../messages/command.ts';

/** A ciphertext under the cluster key. */
export type Sealed = string;

/**
 * The steps of a host's join and removal (hosts/steps.ts). A replica host also runs a replica and a NATS
 * server. A joining host passes these states:
 * - `queued` (replica hosts only): it waits for its turn, because they join one at a time.
 * - `admitting`: it waits until the other hosts accept its keys.
 * - `starting` (replica hosts only): its replica starts, catches up and becomes a voter.
 * - `active`: it has joined.
 *
 * A host that is being removed passes these, and is then a `RemovedHost`:
 * - `draining`: its worker is emptied.
 * - `stopping`: its data planes and its worker stop.
 * - `retiring` (replica hosts only): the queue of asynchronous calls leaves its NATS server, and its replica
 *   leaves the Raft group.
 * - `retired` (replica hosts only): its replica and its NATS server stop.
 */
export type HostState =
  'queued' | 'admitting' | 'starting' | 'active' | 'draining' | 'stopping' | 'retiring' | 'retired';

export interface ProcessKey {
  readonly pem: string;
  /** The key's hash, as in the configuration key `tls.peers`. */
  readonly hash: string;
}

export interface HostKeys {
  readonly nats?: ProcessKey;
  readonly controlPlane?: ProcessKey;
  readonly dataPlane: ProcessKey;
  readonly worker: ProcessKey;
}

export interface HostRestart {
  readonly sinceMs: number;
  /**
   * Whether the worker took new sandboxes before it was drained (emptied) for the restart. It is absent if
   * the worker was not drained.
   */
  readonly cordon?: Cordon;
}

export interface Host {
  /** The host's number, which is never used again. */
  readonly number: number;
  readonly address: string;
  /** Where callers and operators reach the host, if that is not `address`. */
  readonly publicAddress?: string;
  readonly isReplica: boolean;
  readonly state: HostState;
  readonly keys: HostKeys;
  /** The hash of the agent's secret. It is empty until an agent has taken the host. */
  readonly secretHash: string;
  /** The passwords with which the host's processes connect to NATS. */
  readonly passwords: Sealed;
  /** The number of the host's data planes, by default one. They share a key and a password. */
  readonly dataPlanes?: number;
  /**
   * The host is removed after it has been dead for this long (ephemeral.ts). Without it, or if it has volumes
   * or a replica, only an operator removes the host.
   */
  readonly ephemeralMs?: number;
  /**
   * For a host with `ephemeralMs`, whether its worker last reported volumes, which are directories with
   * functions' data.
   */
  readonly hasVolumes?: boolean;
  readonly restart?: HostRestart;
  /**
   * While the host is `stopping` or `retired`, the time at which the removal continues without the agent's
   * confirmation.
   */
  readonly stopByMs?: number;
  /** The table's version when this row last changed. */
  readonly version: number;
}

/**
 * The part of a removed host's row that stays. The leader uses it to report the progress of the removal. If
 * the host's agent calls again, its secret is recognized, and the error states that the host was removed.
 */
export type RemovedHost = Pick<
  Host,
  'number' | 'address' | 'isReplica' | 'secretHash' | 'dataPlanes' | 'version'
>;

export interface JoinToken {
  readonly hash: string;
  readonly isReplica: boolean;
  readonly expiresMs: number;
  /** How many hosts the token may admit. `used` is how many it has admitted. */
  readonly uses: number;
  readonly used: number;
  /** The `ephemeralMs` of the hosts that the token admits. */
  readonly ephemeralMs?: number;
  /** A revoked token also has `uses` equal to `used`. */
  readonly isRevoked?: true;
  /** A stored token from a release before 0.11 lacks this and the next two keys. */
  readonly createdMs?: number;
  /** The name of the API token that created it. */
  readonly createdBy?: string;
  /** The fingerprint of the certificate authority that the token names. */
  readonly fingerprint?: string;
}

export interface Authority {
  readonly cert: string;
  readonly key: Sealed;
  readonly fingerprint: string;
  readonly expiresMs: number;
  /** The certificates that lead from this authority to its predecessors, newest first. */
  readonly crossCertificates: readonly string[];
}

export interface Authorities {
  /**
   * The progress of a replacement of the authority (hosts/authority.ts), or `stable` if there is none. All
   * hosts first trust both authorities (`trusting`), then get certificates of the new one (`issuing`), and
   * then stop trusting the old one (`dropping`).
   */
  readonly phase: 'stable' | 'trusting' | 'issuing' | 'dropping';
  /** The authority that signs the hosts' certificates. */
  readonly issuer: Authority;
  /** A second trusted authority: the successor while `trusting`, and the predecessor while `issuing`. */
  readonly other?: Authority;
  /** The table's version when the phase began. */
  readonly version: number;
}

export interface HostsCluster {
  readonly authorities: Authorities;
  /**
   * The fingerprint of the first authority. It shows whether the API call that sets up the cluster,
   * `InitHosts`, is a repetition.
   */
  readonly firstFingerprint: string;
  /**
   * The cluster's own access tokens (not the join tokens), the passwords of NATS servers, and the keys that
   * encrypt secrets.
   */
  readonly credentials: Sealed;
  readonly certificateLifetimeMs: number;
  /**
   * The names under which the whole cluster is reached: by clients of the API, and in `callerNames` by
   * callers of functions.
   */
  readonly apiNames: readonly string[];
  readonly callerNames: readonly string[];
}

/** One atomic change of the table, which sets the `version` of the rows itself. */
export interface HostsEdit {
  /** Whether the edit changes the configuration of all hosts, and not only of those in `hosts`. */
  readonly isShared?: boolean;
  readonly cluster?: HostsCluster;
  readonly hosts?: readonly Omit<Host, 'version'>[];
  /** The numbers of the hosts to remove. */
  readonly removed?: readonly number[];
  readonly tokens?: readonly JoinToken[];
  /** The hashes of the join tokens to drop. */
  readonly droppedTokens?: readonly string[];
}

type Numbered = Pick<Host, 'number'>;

export const replicaOf = ({ number }: Numbered): ReplicaId => `r${number}` as ReplicaId;
export const natsServerOf = ({ number }: Numbered): string => `n${number}`;
export const dataPlanesOf = ({ number, dataPlanes }: Pick<Host, 'number' | 'dataPlanes'>): DataPlaneId[] =>
  dataPlaneIdsOf(number, dataPlanes);
export const workerOf = ({ number }: Numbered): WorkerId => `w${number}` as WorkerId;

export function keyHashesOf({ nats, controlPlane, dataPlane, worker }: HostKeys): string[] {
  return [nats, controlPlane, dataPlane, worker].flatMap((key) => key?.hash ?? []);
}

/** Whether the host waits to be admitted, so that none of its processes has started. */
export const isWaiting = ({ state }: Host): boolean => state === 'queued' || state === 'admitting';

export const isLeaving = ({ state }: Host): boolean =>
  state === 'draining' || state === 'stopping' || state === 'retiring' || state === 'retired';

/** Whether the leader may remove the host without an operator. */
export const isEphemeral = ({ ephemeralMs, hasVolumes, isReplica }: Host): boolean =>
  ephemeralMs !== undefined && hasVolumes !== true && !isReplica;

/** Whether other hosts connect to this host's replica and its NATS server. */
export const isServingReplica = ({ isReplica, state }: Host): boolean =>
  isReplica && (state === 'active' || state === 'draining' || state === 'stopping');
