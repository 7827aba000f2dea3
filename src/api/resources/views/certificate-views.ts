/**
 * Reports when the certificates of the cluster's own processes expire, in API replies and in the leader's
 * metrics. Each process reports the earliest expiry that it knows. The certificates for callers of functions
 * are in https-views.ts.
 */
import type { DataPlaneRow, WorkerRow } from '../../../core/leader/types.ts';
import { earliest, type CertificateExpiry } from '../../../core/model/messages/process-info.ts';
import { family } from '../../../lib/exposition.ts';
import { isLabel } from '../../../lib/ids.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';

/**
 * Converts a reported expiry to its API message. Its owner is the reporting process `id`, unless the
 * certificate is that of a NATS server.
 */
export function certificateView(
  id: string,
  certificate: CertificateExpiry | undefined,
): api.CertificateExpiry | undefined {
  if (certificate === undefined) return undefined;
  const { kind, subject } = certificate;
  // The subject of a NATS server's certificate is taken as the server's name, if it has the form of one.
  const server = isLabel(subject) ? subject : 'nats';
  return { owner: kind === 'nats' ? server : id, ...certificate };
}

export interface Processes {
  readonly workers: readonly WorkerRow[];
  readonly dataPlanes: readonly DataPlaneRow[];
}

/**
 * Remembers the certificates that the replicas last reported, because a replica whose certificate has expired
 * cannot be asked any more.
 */
export class ReplicaCertificates {
  #known = new Map<string, api.CertificateExpiry | undefined>();

  /**
   * Gives each unreachable replica its last known certificate.
   * @param replicas must be all members, because others are forgotten
   */
  complete(replicas: readonly api.Replica[]): api.Replica[] {
    const all = replicas.map((one) =>
      one.role === 'unreachable' ? { ...one, certificate: this.#known.get(one.id) } : one,
    );
    this.#known = new Map(all.map(({ id, certificate }) => [id, certificate]));
    return all;
  }
}

/**
 * Returns the certificate that expires first. Dead workers and data planes do not count, because they may
 * have been removed.
 * @param others is undefined if there is no leader
 */
export function earliestInCluster(
  replicas: readonly api.Replica[],
  others: Processes | undefined,
): api.CertificateExpiry | undefined {
  const live = [
    ...(others?.dataPlanes.filter((row) => row.live) ?? []),
    ...(others?.workers.filter(({ state }) => state !== 'dead') ?? []),
  ];
  return earliest([
    ...replicas.map(({ certificate }) => certificate),
    ...live.map(({ id, info }) => certificateView(id, info?.certificate)),
  ]);
}

/** Returns the series for the earliest expiry, in Prometheus' text format. */
export function clusterExpirySeries(first: api.CertificateExpiry | undefined): string {
  if (first === undefined) return '';
  const { owner, kind, expiresMs } = first;
  return family(
    /** The earliest expiry among the replicas, NATS servers, and live data planes and workers. */
    'baton_cluster_certificate_expiry_timestamp_seconds',
    'gauge',
    'Earliest expiry of a certificate in the cluster',
    [[{ owner, kind }, expiresMs / 1_000]],
  );
}
