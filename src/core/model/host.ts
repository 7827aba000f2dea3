/** The hosts that `baton host` manages, as they are replicated (docs/internals/adr/0044-hosts.md). Times are of the wall clock. */
import { dataPlaneIdsOf, type DataPlaneId, type ReplicaId, type WorkerId } from '../../lib/ids.ts';
import type { Cordon } from './command.ts';

/** Ciphertext under the cluster key. */
export type Sealed = string;

/**
 * A join: `queued` (replica hosts only) → `admitting` → `starting` (replica hosts only) → `active`.
 * A removal: `draining` → `stopping` → `retiring` and `retired` (replica hosts only) → no row.
 */
export type HostState =
  'queued' | 'admitting' | 'starting' | 'active' | 'draining' | 'stopping' | 'retiring' | 'retired';

export interface ProcessKey {
  readonly pem: string;
  /** As in `tls.peers`. */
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
  /** The worker's state before the drain. Absent: the worker was not drained. */
  readonly cordon?: Cordon;
}

export interface Host {
  /** Never used again. */
  readonly number: number;
  readonly address: string;
  /** Where callers and operators reach it. Absent: at `address`. */
  readonly publicAddress?: string;
  readonly isReplica: boolean;
  readonly state: HostState;
  readonly keys: HostKeys;
  /** Empty: no agent has claimed the host yet. */
  readonly secretHash: string;
  readonly passwords: Sealed;
  /** Absent: one. They share a key and a password. */
  readonly dataPlanes?: number;
  /** It is removed after it has been dead for this long (hosts/ephemeral.ts). Absent: only an operator removes it. */
  readonly ephemeralMs?: number;
  /** Of an ephemeral host: its worker last reported volumes. */
  readonly hasVolumes?: boolean;
  readonly restart?: HostRestart;
  /** While `stopping` or `retired`: when the removal continues without the agent's confirmation. */
  readonly stopByMs?: number;
  /** Of the table, when the row last changed. */
  readonly version: number;
}

/** Kept for the progress of the removal, and for the reason of a refusal. */
export type RemovedHost = Pick<
  Host,
  'number' | 'address' | 'isReplica' | 'secretHash' | 'dataPlanes' | 'version'
>;

export interface JoinToken {
  readonly hash: string;
  readonly isReplica: boolean;
  readonly expiresMs: number;
  readonly uses: number;
  readonly used: number;
  /** For the hosts that it admits. */
  readonly ephemeralMs?: number;
  /** Its `uses` equal `used` too. */
  readonly isRevoked?: true;
  /** A stored token from a release before 0.11 lacks this and the next two keys. */
  readonly createdMs?: number;
  /** The name of an API token. */
  readonly createdBy?: string;
  /** Of the authority that it pins. */
  readonly fingerprint?: string;
}

export interface Authority {
  readonly cert: string;
  readonly key: Sealed;
  readonly fingerprint: string;
  readonly expiresMs: number;
  /** Lead from this authority to its predecessors, newest first. */
  readonly crossCertificates: readonly string[];
}

export interface Authorities {
  readonly phase: 'stable' | 'trusting' | 'issuing' | 'dropping';
  readonly issuer: Authority;
  /** Trusted too: the successor while `trusting`, the predecessor while `issuing`. */
  readonly other?: Authority;
  /** Of the table, when the phase began. */
  readonly version: number;
}

export interface HostsCluster {
  readonly authorities: Authorities;
  /** Of the first authority. It identifies a repeated `InitHosts`. */
  readonly firstFingerprint: string;
  /** Tokens, the passwords of NATS servers, and the keys for secrets. */
  readonly credentials: Sealed;
  readonly certificateLifetimeMs: number;
  readonly apiNames: readonly string[];
  readonly callerNames: readonly string[];
}

/** One atomic change. The table sets the `version` of rows. */
export interface HostsEdit {
  /** It changes the configuration of all hosts, not only of those in `hosts`. */
  readonly isShared?: boolean;
  readonly cluster?: HostsCluster;
  readonly hosts?: readonly Omit<Host, 'version'>[];
  /** The numbers of hosts. */
  readonly removed?: readonly number[];
  readonly tokens?: readonly JoinToken[];
  /** Hashes. */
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

/** None of its processes has started. */
export const isWaiting = ({ state }: Host): boolean => state === 'queued' || state === 'admitting';

export const isLeaving = ({ state }: Host): boolean =>
  state === 'draining' || state === 'stopping' || state === 'retiring' || state === 'retired';

/** The leader may remove it without an operator. */
export const isEphemeral = ({ ephemeralMs, hasVolumes, isReplica }: Host): boolean =>
  ephemeralMs !== undefined && hasVolumes !== true && !isReplica;

/** Other hosts connect to its replica and its NATS server. */
export const isServingReplica = ({ isReplica, state }: Host): boolean =>
  isReplica && (state === 'active' || state === 'draining' || state === 'stopping');
