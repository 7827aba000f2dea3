/** The results of a process' own checks, from which `baton status` derives its problems. */

/** `worker`, `peer`, `queue` and `issuer` are connections of a data plane, and `port` is one of its public listeners. `jail-network` is a worker's. */
export const FAULT_KINDS = [
  'disk-low',
  'disk-full',
  'disk-failed',
  'slow-disk',
  'worker',
  'peer',
  'queue',
  'issuer',
  'port',
  'jail-network',
] as const;

export interface Fault {
  readonly kind: (typeof FAULT_KINDS)[number];
  /** The id of the other process, or the name of a function. Empty: there is none. */
  readonly subject: string;
  /** The directory, address or URL that was tried; for `jail-network`, the repair. */
  readonly place: string;
  readonly detail: string;
}

/** A process' disk use, by kind. */
export interface StoredBytes {
  readonly artifactBytes: number;
  readonly metadataBytes: number;
  readonly cacheBytes: number;
  readonly logBytes: number;
}

export const NO_DISK_USE: StoredBytes = { artifactBytes: 0, metadataBytes: 0, cacheBytes: 0, logBytes: 0 };

export interface DiskUse extends StoredBytes {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface Condition {
  /** The name of its machine. */
  readonly host: string;
  readonly wallMs: number;
  readonly faults: readonly Fault[];
  /** A worker's address for a {@link ConnectionCheck}. Empty: its sandboxes have no network address. */
  readonly listener: string;
  /** Of replicas and workers. */
  readonly disk?: DiskUse | undefined;
}

/**
 * The leader asks all data planes to connect to a listener. A worker's is `tls:host:port`, or without TLS `tcp:host:port` with a port of its
 * sandboxes' range. Another data plane's is `tcp:host:port`.
 */
export interface ConnectionCheck {
  readonly kind: 'worker' | 'peer';
  readonly id: string;
  readonly address: string;
  /** Of a worker in a beacon: the id of its host, and its zone (dispatch/nearness.ts). */
  readonly host?: string | undefined;
  readonly zone?: string | undefined;
}
