/**
 * A NATS server's report of its own health (`healthz` in nats-server's monitor.go). The system user may ask
 * for it.
 */

export const HEALTH_SUBJECT = '$SYS.REQ.SERVER.PING.HEALTHZ';

const FULL = /no space left|quota exceeded/;

export interface HealthReply {
  readonly server: { readonly name: string };
  readonly data?: { readonly errors?: readonly { readonly error?: string }[] };
}

/** After a failed write, a server stores nothing more until it restarts. */
export interface StorageFault {
  readonly server: string;
  /**
   * `off`: it has turned JetStream off. It does so when its disk is full, and when it is removed from
   * JetStream's group.
   */
  readonly kind: 'full' | 'off' | 'failed';
  readonly error: string;
}

/**
 * Other errors, such as a copy that is behind, end by themselves.
 * @param reply to a request with `details`
 */
export function storageFaultOf({ server: { name: server }, data }: HealthReply): StorageFault | undefined {
  for (const { error = '' } of data?.errors ?? []) {
    if (/jetstream not enabled/i.test(error)) return { server, kind: 'off', error };
    if (error.includes('write error')) return writeFault(server, error);
  }
  return undefined;
}

/**
 * A clustered server's health leaves out streams with one copy (`isStreamHealthy` in jetstream_cluster.go),
 * as on a single host. But such a stream returns its write error for any removal. No record has this number,
 * so nothing is removed.
 */
export const ABSENT_SEQ: number = Number.MAX_SAFE_INTEGER;

/** @param error of the removal of {@link ABSENT_SEQ}, which fails in a sound stream too */
export function removalFaultOf(server: string, error: string): StorageFault | undefined {
  const isOfDisk =
    FULL.test(error) || /input\/output error|read-only file system|too many open files/.test(error);
  return isOfDisk ? writeFault(server, error) : undefined;
}

function writeFault(server: string, error: string): StorageFault {
  return { server, kind: FULL.test(error) ? 'full' : 'failed', error };
}
