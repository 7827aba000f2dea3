/**
 * A process' condition is the result of its own checks of disks, ports and connections. It is part of the
 * process' info (process-info.ts), and `baton status` derives its problems from it.
 */

/**
 * The kinds of faults. `worker`, `peer`, `queue` and `issuer` are connections of a data plane: to a worker,
 * to another data plane, to the queue of asynchronous calls, and to an issuer of JWTs. `port` is one of its
 * public ports. `jail-network` is the network of a worker's isolated sandboxes.
 */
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
  /** The id of the other process, or the name of a function. It is empty if there is none. */
  readonly subject: string;
  /** The directory, address or URL that was tried. For `jail-network`, it is advice on the repair instead. */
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
  /** The name of the process' machine. */
  readonly host: string;
  readonly wallMs: number;
  readonly faults: readonly Fault[];
  /**
   * A worker's address for a {@link ConnectionCheck}. It is empty if its sandboxes have no network address.
   */
  readonly listener: string;
  /** The disk use of a replica or a worker. */
  readonly disk?: DiskUse | undefined;
}

/**
 * A port that the leader asks all data planes to connect to, as a test. A worker's address is
 * `tls:host:port`, or without TLS `tcp:host:port` with a port of its sandboxes' range. That of a peer,
 * another data plane, is `tcp:host:port`.
 */
export interface ConnectionCheck {
  readonly kind: 'worker' | 'peer';
  readonly id: string;
  readonly address: string;
  /**
   * For a worker in a beacon, the id of its host. Data planes derive distances from it and from `zone`
   * (nearness.ts).
   */
  readonly host?: string | undefined;
  readonly zone?: string | undefined;
}
