/**
 * The certificates of the NATS servers. An open connection would not show a renewal, so each look is a
 * handshake of its own.
 */
import type { X509Certificate } from 'node:crypto';
import type { Identity } from '../../tls/identity.ts';
import { isCertificateError } from '../../tls/trust.ts';
import { addressOf, probe } from './dial.ts';
import type { LinkOptions } from './link.ts';

const MAX_PAUSE_MS = 60_000;
/** Also after a server did not respond, as at the start of a cluster. */
const MIN_PAUSE_MS = 5_000;

/** Looks until the process exits. @returns the certificates as last seen */
export function watchServerCertificates(
  list: Pick<LinkOptions, 'servers' | 'onServers'>,
  identity: Identity,
): () => readonly X509Certificate[] {
  let { servers } = list;
  list.onServers?.((next) => void (servers = next));
  let seen = new Map<string, X509Certificate | undefined>();
  // A refused certificate has probably expired, and must still be reported. That of a server that is down is
  // dropped.
  const certificateAt = (server: string): Promise<X509Certificate | undefined> =>
    probe(addressOf(server), identity).catch((error: unknown) =>
      isCertificateError(error) ? seen.get(server) : undefined,
    );
  const look = async (): Promise<void> => {
    seen = new Map(
      await Promise.all(servers.map(async (server) => [server, await certificateAt(server)] as const)),
    );
    const pauses = [...seen.values()].map((one) =>
      one === undefined ? 0 : (Date.parse(one.validTo) - Date.now()) / 10,
    );
    setTimeout(() => void look(), Math.max(MIN_PAUSE_MS, Math.min(MAX_PAUSE_MS, ...pauses))).unref();
  };
  void look();
  return () => [...seen.values()].filter((one) => one !== undefined);
}
